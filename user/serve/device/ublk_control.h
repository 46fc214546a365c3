/* SPDX-License-Identifier: BSD-2-Clause */
/* Commands to the kernel's ublk driver. They block, and need CAP_SYS_ADMIN. */
#ifndef XBD_DEVICE_UBLK_CONTROL_H
#define XBD_DEVICE_UBLK_CONTROL_H

#include <stdbool.h>
#include <stdint.h>

#include "serve/frontend/ublk/abi.h"

#define UBLK_NO_DEVICE UINT32_MAX

struct ublk_command {
	uint32_t op, index;
	void *buffer;
	uint16_t len;
	uint64_t data;
	unsigned timeout_ms; /* 0 = 30 s */
};

/* 0 or negative errno; -ENOENT: there is no driver; -ETIME: the command may still complete. */
int ublk_control(const struct ublk_command *c);
/* A descriptor of the io_uring of an export. -1: the process has ended, or is not accessible. */
int ublk_hold_ring(int pid);
/* Whether a kernel, named as by "uname -r", keeps all requests when a server ends under load. */
bool ublk_recovers_safely(const char *release);

#endif
