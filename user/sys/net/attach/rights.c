/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/rights.h"

#include <bpf/libbpf.h>
#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>
#include <xdp/libxdp.h>

#include "base/assert.h"
#include "base/error.h"
#include "sys/io/thread.h"
#include "sys/net/peer/address.h"

static const struct {
	unsigned cap;
	const char *name;
} caps[] = {
	{CAP_BPF, "CAP_BPF"},		{CAP_NET_ADMIN, "CAP_NET_ADMIN"},
	{CAP_PERFMON, "CAP_PERFMON"},	{CAP_NET_RAW, "CAP_NET_RAW"},
	{CAP_IPC_LOCK, "CAP_IPC_LOCK"}, {CAP_SYS_ADMIN, "CAP_SYS_ADMIN"},
};
#define CAPS (sizeof(caps) / sizeof(caps[0]))

uint64_t rights_lacking(uint64_t wanted, uint64_t have)
{
	/* the older capability includes the two that were split off from it */
	if (have & RIGHT(CAP_SYS_ADMIN))
		have |= RIGHT(CAP_BPF) | RIGHT(CAP_PERFMON);
	return wanted & ~have;
}

void rights_text(uint64_t set, char *text, size_t size)
{
	size_t at = 0;

	XBD_ASSERT(size);
	text[0] = 0;
	for (unsigned i = 0; i < CAPS && at < size; i++) {
		if (!(set & RIGHT(caps[i].cap)))
			continue;
		set &= ~RIGHT(caps[i].cap);
		at += (size_t)snprintf(text + at, size - at, "%s%s",
				       !at   ? ""
				       : set ? ", "
					     : " and ",
				       caps[i].name);
	}
}

/* pid 0 = this thread. */
static uint64_t read_effective(pid_t pid, uint64_t if_unknown)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3, .pid = pid};
	struct __user_cap_data_struct set[_LINUX_CAPABILITY_U32S_3] = {{0}};

	if (syscall(SYS_capget, &head, set))
		return if_unknown;
	return set[0].effective | (uint64_t)set[1].effective << 32;
}

uint64_t rights_missing(uint64_t wanted)
{
	return rights_lacking(wanted, read_effective(0, wanted));
}

/* Capabilities over a user namespace are none over the host's BPF. */
static bool in_user_namespace(const char *uid_map, bool if_unknown)
{
	FILE *f = fopen(uid_map, "re");
	unsigned long inside = 0, outside = 0, count = UINT32_MAX;

	if (!f)
		return if_unknown;
	if (fscanf(f, "%lu %lu %lu", &inside, &outside, &count) != 3)
		count = 0;
	fclose(f);
	return inside || outside || count != UINT32_MAX;
}

bool rights_are_held_by(pid_t pid, uint64_t wanted)
{
	bool has_namespaces = !access("/proc/self/uid_map", F_OK);
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/uid_map", pid);
	/* in this order, because a process can enter a user namespace but not leave it */
	return pid > 0 && !rights_lacking(wanted, read_effective(pid, 0)) &&
	       !in_user_namespace(path, has_namespaces);
}

int rights_refused(int err, const char *what, uint64_t wanted, struct reason *why)
{
	uint64_t missing = rights_missing(wanted);
	char names[128];

	rights_text(missing, names, sizeof(names));
	if (missing)
		EXPLAIN(why, BPF_NO_CAPABILITY, "no permission for %s: this process lacks %s", what,
			names);
	else if (in_user_namespace("/proc/self/uid_map", false))
		EXPLAIN(why, BPF_USER_NAMESPACE,
			"no permission for %s: capabilities in a user namespace do not count for "
			"it",
			what);
	else
		EXPLAIN(why, BPF_FORBIDDEN,
			"no permission for %s (%s), though all capabilities are there: a security "
			"module, seccomp or kernel lockdown forbids it",
			what, xbd_strerror(err));
	return err;
}

int rights_no_memory(int err, const char *what, struct reason *why)
{
	struct rlimit r = {0, 0};

	if (rights_missing(RIGHT(CAP_IPC_LOCK)) && !getrlimit(RLIMIT_MEMLOCK, &r) &&
	    r.rlim_cur != RLIM_INFINITY)
		EXPLAIN(why, BPF_NO_CAPABILITY,
			"not enough locked memory for %s: this process lacks CAP_IPC_LOCK, and its "
			"limit (RLIMIT_MEMLOCK) is %llu KiB",
			what, (unsigned long long)r.rlim_cur / 1024);
	else
		EXPLAIN(why, NONE, "not enough memory for %s", what);
	return err;
}

/* The decisive line of the verifier's last refusal; each thread may have volumes of its own. */
static _Thread_local char verdict[160];
static _Thread_local char refusal[160]; /* netlink's text for the last error */
static _Thread_local bool has_attach_failed;

void verifier_verdict(const char *log, char *out, size_t size)
{
	const char *end = strstr(log, "\nprocessed "), *from;

	out[0] = 0;
	if (!end)
		end = strstr(log, "\n-- END PROG LOAD LOG");
	if (!end)
		return;
	for (from = end; from > log && from[-1] != '\n'; from--)
		;
	snprintf(out, size, "%.*s", (int)(end - from), from);
}

/* libbpf hands the verifier's log only to its print function, so it is taken from there. */
static int keep_verdict(enum libbpf_print_level level, const char *fmt, va_list ap)
{
	char *text = NULL;

	if (strstr(fmt, "Kernel error message: %s")) {
		snprintf(refusal, sizeof(refusal), "%s", va_arg(ap, const char *));
		return 0;
	}
	if (!strstr(fmt, "PROG LOAD LOG") || vasprintf(&text, fmt, ap) < 0)
		return 0;
	verifier_verdict(text, verdict, sizeof(verdict));
	free(text);
	return 0;
}

/* Only this message tells the driver's refusal from a dispatcher that cannot be loaded. */
static int silent_xdp(enum libxdp_print_level level, const char *fmt, va_list ap)
{
	has_attach_failed |= strstr(fmt, "Error attaching XDP program to ifindex") != NULL;
	return 0;
}

void bpf_be_silent(void)
{
	libbpf_set_print(keep_verdict);
	libxdp_set_print(silent_xdp);
}

bool bpf_take_refusal(char *text, size_t size)
{
	bool is_refused = has_attach_failed;

	snprintf(text, size, "%s", refusal);
	refusal[0] = 0;
	has_attach_failed = false;
	return is_refused;
}

struct load {
	struct bpf_object_skeleton *skeleton;
	char *verdict; /* of the calling thread */
	int err;
};

static void *run_load(void *arg)
{
	struct load *l = arg;

	l->err = bpf_object__load_skeleton(l->skeleton);
	memmove(l->verdict, verdict, sizeof(verdict));
	return NULL;
}

/* The verifier gives up if a signal is pending, and io_uring's completions count as one. */
int bpf_load_skeleton(struct bpf_object_skeleton *skeleton)
{
	struct load l = {.skeleton = skeleton, .verdict = verdict};
	pthread_t thread;

	if (thread_start(&thread, run_load, &l, 0))
		run_load(&l);
	else
		pthread_join(thread, NULL);
	return l.err;
}

int bpf_load_failed(int err, const char *what, struct reason *why)
{
	struct utsname host = {0};

	(void)uname(&host);
	if ((err == -EPERM || err == -EACCES) && (rights_missing(RIGHTS_BPF) || !verdict[0]))
		return rights_refused(err, what, RIGHTS_BPF, why);
	if (verdict[0])
		EXPLAIN(why, BPF_REJECTED, "the verifier of Linux %.40s refuses %s: %s",
			host.release, what, verdict);
	else
		EXPLAIN(why, NONE, "Linux %.40s cannot load %s: %s", host.release, what,
			xbd_strerror(err));
	verdict[0] = 0;
	return err;
}
