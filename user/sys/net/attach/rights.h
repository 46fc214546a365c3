/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Explains why the kernel has refused a program or socket: this process lacks a right, or there is
 * another reason. The error code alone does not tell: -EACCES also comes from the verifier when it
 * cannot follow a program.
 */
#ifndef XBD_NET_RIGHTS_H
#define XBD_NET_RIGHTS_H

#include <linux/capability.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "sys/net/reason.h"

#define RIGHT(cap) (1ull << (cap))
/* For programs, and for AF_XDP sockets. */
#define RIGHTS_BPF    (RIGHT(CAP_BPF) | RIGHT(CAP_PERFMON) | RIGHT(CAP_NET_ADMIN))
#define RIGHTS_SOCKET (RIGHT(CAP_NET_RAW) | RIGHT(CAP_NET_ADMIN))

/* Of the capabilities `wanted`, those that are not in the set `have`. */
uint64_t rights_lacking(uint64_t wanted, uint64_t have);
/* "CAP_BPF and CAP_PERFMON" */
void rights_text(uint64_t caps, char *text, size_t size);
/* Those of `wanted` that this process lacks. */
uint64_t rights_missing(uint64_t wanted);
/* False also if there is no such process. */
bool rights_are_held_by(pid_t pid, uint64_t wanted);

/* Line for something that was refused with -EPERM or -EACCES. Returns err. */
int rights_refused(int err, const char *what, uint64_t wanted, struct reason *why);
/* Line for memory that was refused with -ENOBUFS or -ENOMEM. Returns err. */
int rights_no_memory(int err, const char *what, struct reason *why);

/* Keep libbpf and libxdp from writing to stderr. What the verifier says is remembered. */
void bpf_be_silent(void);
/* Line for a program that could not be loaded, after bpf_be_silent(). Returns err. */
int bpf_load_failed(int err, const char *what, struct reason *why);
/* Has an interface refused a program of libxdp since the last call? text: the kernel's, or "". */
bool bpf_take_refusal(char *text, size_t size);
/* The line of a verifier's log that says what was wrong; "" = there is none. */
void verifier_verdict(const char *log, char *out, size_t size);

/* As bpf_object__load_skeleton(), but also safe on a thread that has I/O in flight. */
struct bpf_object_skeleton;
int bpf_load_skeleton(struct bpf_object_skeleton *skeleton);

#endif
