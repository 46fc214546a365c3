/* SPDX-License-Identifier: BSD-2-Clause */
/* What identifies an NBD client across its connections. The protocol itself has nothing. */
#ifndef XBD_NBD_IDENTITY_H
#define XBD_NBD_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

/* It is stored in files: later releases must be able to read it. */
struct nbd_process {
	char boot[40];	 /* the kernel's boot ID */
	uint64_t serial; /* unique in one boot; 0 = unknown, before Linux 6.9 */
	uint64_t pid_ns; /* of the export that has seen `pid` */
	uint64_t pid;	 /* 0 = the process is outside that namespace */
	uint64_t start;	 /* in clock ticks; 0 = /proc hides the process */
};

struct nbd_identity {
	char name[64];	 /* usable as the name of a file */
	bool is_process; /* false: an address, which other clients may have, too */
	struct nbd_process process;
};

void nbd_identify(int fd, const struct sockaddr_storage *peer, struct nbd_identity *id);
/* False if that is uncertain. */
bool nbd_process_has_ended(const struct nbd_process *p);
/* For two processes with the same name, which a reused PID can cause. True if that is uncertain. */
bool nbd_process_is_same(const struct nbd_process *a, const struct nbd_process *b);

#endif
