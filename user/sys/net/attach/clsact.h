/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Programs in the kernel's path (TC) before Linux 6.6: filters of an interface's clsact qdisc. They
 * stay when their process is killed, and others may have theirs next to them.
 */
#ifndef XBD_NET_CLSACT_H
#define XBD_NET_CLSACT_H

#include <linux/bpf.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/maps.h"

enum tcx_side { TCX_INGRESS = 46, TCX_EGRESS = 47 }; /* as in Linux 6.6's <linux/bpf.h> */

struct clsact_filter {
	unsigned ifindex; /* 0 = none */
	enum tcx_side side;
	uint32_t handle, priority;
	uint32_t prog_id;	     /* 0 = not a BPF program */
	char name[BPF_OBJ_NAME_LEN]; /* of the program; set only in listed filters */
};

/*
 * Attach for the process that listens at `at`: the filter's handle says whose it is. 0 or negative
 * errno; *f is filled on success.
 */
int clsact_attach(struct clsact_filter *f, int prog_fd, unsigned ifindex, enum tcx_side side,
		  const struct xbd_endpoint *at);
/* Does the filter, which is one of xbd's, belong to a process that listens at `at`? */
bool clsact_is_of(const struct clsact_filter *f, const struct xbd_endpoint *at);
/* Finds the filter that was attached for `at`. */
bool clsact_find(struct clsact_filter *f, unsigned ifindex, enum tcx_side side,
		 const struct xbd_endpoint *at);
/* UDP port of its process, network byte order. */
uint16_t clsact_port(const struct clsact_filter *f);
/* Takes the qdisc away as well if it came with one of ours and nobody uses it any more. */
int clsact_detach(const struct clsact_filter *f);
bool clsact_attached(const struct clsact_filter *f);

/* Returns the number of filters of one side, or negative errno. The caller frees *out. */
int clsact_list(unsigned ifindex, enum tcx_side side, struct clsact_filter **out);

#endif
