/* SPDX-License-Identifier: BSD-2-Clause */
/* A process in a network namespace of its own, joined to its parent's by a veth pair. */
#ifndef XBD_TEST_NETNS_H
#define XBD_TEST_NETNS_H

#include <errno.h>
#include <linux/bpf.h>
#include <sched.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define SKIP 77

/* Run a shell command; 0 = it succeeded. */
static inline int sh(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

static inline int sh(const char *fmt, ...)
{
	char cmd[512];
	char *argv[] = {(char *)"sh", (char *)"-c", cmd, NULL};
	int status;
	va_list ap;
	pid_t pid;

	va_start(ap, fmt);
	vsnprintf(cmd, sizeof(cmd), fmt, ap);
	va_end(ap);
	if (posix_spawn(&pid, "/bin/sh", NULL, NULL, argv, environ) ||
	    waitpid(pid, &status, 0) != pid)
		return -1;
	return status;
}

/*
 * Exits with SKIP unless the kernel loads a trivial XDP program. The probe uses nothing of xbd, so
 * after it a program that does not load is a failure.
 */
static inline void need_bpf(void)
{
	const struct bpf_insn pass[] = {{.code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = XDP_PASS},
					{.code = BPF_JMP | BPF_EXIT}};
	union bpf_attr attr;
	long fd;

	memset(&attr, 0, sizeof(attr));
	attr.prog_type = BPF_PROG_TYPE_XDP;
	attr.insns = (uintptr_t)pass;
	attr.insn_cnt = 2;
	attr.license = (uintptr_t)"GPL";
	fd = syscall(SYS_bpf, BPF_PROG_LOAD, &attr, sizeof(attr));
	if (fd < 0) {
		printf("skipped: this machine loads no XDP program: %s\n", strerror(errno));
		exit(SKIP);
	}
	close((int)fd);
}

/* Into a fresh network namespace; exits with SKIP if that or BPF is not allowed. */
static inline void netns_enter_new(void)
{
	need_bpf();
	if (unshare(CLONE_NEWNET)) {
		printf("skipped: a network namespace cannot be made: %s\n", strerror(errno));
		exit(SKIP);
	}
	sh("ip link set lo up");
}

/* A veth pair: `here` in this namespace, `there` in that of process pid. */
static inline int netns_join(const char *here, const char *there, pid_t pid, unsigned queues)
{
	return sh("ip link add %s numrxqueues %u numtxqueues %u type veth peer name %s "
		  "numrxqueues %u numtxqueues %u netns %d",
		  here, queues, queues, there, queues, queues, (int)pid);
}

/* Addresses 10.77.0.HOST and fd77::HOST. */
static inline int netns_up(const char *name, unsigned host, unsigned mtu)
{
	return sh("ip link set %s mtu %u up && ip addr add 10.77.0.%u/24 dev %s && "
		  "ip addr add fd77::%u/64 dev %s nodad",
		  name, mtu, host, name, host, name);
}

#endif
