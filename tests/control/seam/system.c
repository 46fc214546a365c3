/* SPDX-License-Identifier: BSD-2-Clause */
/* Clocks, random numbers, identity, settings and logs; and the wall around the simulation. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <malloc.h>
#include <net/if.h>
#include <jansson.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <pwd.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>

#include "cmd/cli.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "control/meta/follow.h"
#include "serve/device/device.h"
#include "serve/node/private.h"
#include "sys/io/clock.h"
#include "sys/io/clofork.h"
#include "sys/io/cpu.h"
#include "sys/io/foreign.h"
#include "sys/io/lock.h"
#include "sys/io/log.h"
#include "sys/keys/key_folder.h"
#include "sys/keys/keys.h"
#include "volume/private.h"
#include "sys/keys/seal.h"
#include "sys/keys/wrapping_key.h"
#include "seam.h"

#define ALLOW(name)                                                                                \
	BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##name, 0, 1),                                     \
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)

/* A system call that the seam lacks must neither change this machine nor depend on it. */
static void forbid_system_calls(void)
{
	struct sock_filter filter[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		ALLOW(rt_sigprocmask),
		ALLOW(write),
		ALLOW(writev),
		ALLOW(brk),
		ALLOW(mmap),
		ALLOW(munmap),
		ALLOW(mremap),
		ALLOW(madvise),
		ALLOW(mincore),
		ALLOW(futex),
		ALLOW(setitimer),
		ALLOW(sysinfo),
		ALLOW(exit_group),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_TRAP),
	};
	struct sock_fprog program = {COUNT(filter), filter};

	if (REAL(prctl)(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) ||
	    REAL(prctl)(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program))
		violation("setup", "cannot install the seccomp filter: %s", strerror(errno));
}

/* Libraries read their files on first use, so they are used once before. */
void system_isolate(void)
{
	unsigned char digest[EVP_MAX_MD_SIZE];

	clearenv();
	setenv("TZ", "UTC0", 1);
	tzset();
	EVP_Digest("", 0, digest, NULL, EVP_sha256(), NULL);
	json_object_seed(1);
	json_set_alloc_funcs(malloc, free);
	stdout = file_stream(STDOUT_FILENO, "w");
	stderr = file_stream(STDERR_FILENO, "w");
	setvbuf(stderr, NULL, _IOLBF, 0);
	REAL(prctl)(PR_SET_PDEATHSIG, SIGKILL);
	forbid_system_calls();
}

REPLACE(int, clock_gettime, clockid_t clock, struct timespec *ts)
{
	const struct machine *m = &world.machine[self->machine];

	if (clock == CLOCK_THREAD_CPUTIME_ID) {
		self->cpu_ns += (world.now - self->cpu_read_at) * self->busy_percent / 100;
		self->cpu_read_at = world.now;
		*ts = timespec_from_ns(self->cpu_ns);
		return 0;
	}
	*ts = timespec_from_ns(world.now + (clock == CLOCK_REALTIME ? m->wall_ns : m->boot_ns));
	return 0;
}

REPLACE(time_t, time, time_t *out)
{
	XBD_ASSERT(!out);
	return (time_t)((world.now + world.machine[self->machine].wall_ns) / NS_S);
}

REPLACE(int, nanosleep, const struct timespec *ts, struct timespec *left)
{
	uint64_t end = world.now + (uint64_t)ts->tv_sec * NS_S + (uint64_t)ts->tv_nsec;
	bool was_stopping = self->is_stopping;

	do
		task_wait(end);
	while (world.now < end && self->is_stopping == was_stopping);
	return world.now < end ? fail_with(EINTR) : 0;
}

REPLACE(ssize_t, getrandom, void *bytes, size_t len, unsigned flags)
{
	for (size_t i = 0; i < len; i++)
		((uint8_t *)bytes)[i] = (uint8_t)random_below(256);
	return (ssize_t)len;
}

REPLACE(int, gethostname, char *name, size_t size)
{
	snprintf(name, size, "%s", world.machine[self->machine].name);
	return 0;
}

/* Direct reads run in tests/sim. */
REPLACE(void, node_share_tables, struct node_daemon *d, const char *path)
{
}

REPLACE(bool, volume_read_directly, void *volume, uint32_t node, const struct xbd_send *request)
{
	return false;
}

REPLACE(int, conf_load, const char *path, struct xbd_conf *c, char *why, size_t why_size)
{
	*c = world.conf;
	return 0;
}

/* A key that authenticates. Nothing is sealed, so the sealer is never used. */
REPLACE(int, keys_load, const char *setting, struct xbd_keyring *kr, char *why, size_t why_size)
{
	*kr = (struct xbd_keyring){
		.key[1] = {{1, 2}}, .fingerprint[1] = 1, .live = 1u << 1, .use = 1};
	return 0;
}

/* The same records are parsed again and again, and copying is faster. */
REPLACE(json_t *, json_loads, const char *text, size_t flags, json_error_t *error)
{
	static PER_SEED struct parsed {
		const char *text;
		size_t flags;
		json_t *value;
	} cache[1024];
	struct parsed *p = text ? &cache[crc32c(0, text, strlen(text)) % COUNT(cache)] : NULL;

	if (p && p->text && p->flags == flags && !strcmp(p->text, text))
		p->value = p->value ?: REAL(json_loads)(text, flags, error);
	else if (p)
		*p = (struct parsed){strdup(text), flags};
	return p && p->value ? json_deep_copy(p->value) : REAL(json_loads)(text, flags, error);
}

/* The real log has one state for the whole address space. */
PRINTF(1) static void trace_log(const char *fmt, ...)
{
	char line[1024];
	va_list ap;

	if (!is_verbose)
		return;
	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	trace("%s", line);
}

REPLACE_DATA(log_info) __attribute__((alias("trace_log")));

REPLACE(void, log_warn, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
}

REPLACE(int, log_failed, int err, const char *what, const char *why)
{
	fprintf(stderr, "%s: %s\n", what, why && *why ? why : xbd_strerror(err));
	return err;
}

REPLACE(void, xbd_assert_failed, const char *expr, const char *file, int line)
{
	violation("assertion", "%s (%s:%d)", expr, file, line);
}

REPLACE(int, wrapping_key_load, struct wrapping_key *key, const struct key_source *source,
	char *why, size_t why_size)
{
	if (!strcmp(source->command ?: "", "false") || world.machine[self->machine].lacks_keys) {
		snprintf(why, why_size, "the key command has failed");
		return -ENOKEY;
	}
	*key = (struct wrapping_key){.len = 32};
	snprintf((char *)key->b, key->len, "%s", source->command ?: "");
	return 0;
}

REPLACE(bool, key_folder_lacks, const struct key_source *source)
{
	return false;
}

REPLACE(int, key_folder_keep, struct wrapping_key *key, const struct key_source *source, char *why,
	size_t why_size)
{
	return 0;
}

/* A host has four CPUs, and all of them are idle. */
REPLACE(long, sysconf, int name)
{
	return name == _SC_NPROCESSORS_ONLN ? 4 : REAL(sysconf)(name);
}

REPLACE(struct cpu_machine, cpu_read_machine, void)
{
	return (struct cpu_machine){.total = world.now / NS_MS, .idle = world.now / NS_MS};
}

REPLACE(int, getifaddrs, struct ifaddrs **out)
{
	struct sockaddr_in *in = calloc(2, sizeof(*in));

	in[0].sin_family = in[1].sin_family = AF_INET;
	inet_pton(AF_INET, network_address_text(self->machine), &in[0].sin_addr);
	inet_pton(AF_INET, "255.255.255.0", &in[1].sin_addr);
	*out = calloc(1, sizeof(**out));
	**out = (struct ifaddrs){.ifa_name = "eth0",
				 .ifa_flags = IFF_UP,
				 .ifa_addr = (struct sockaddr *)&in[0],
				 .ifa_netmask = (struct sockaddr *)&in[1]};
	return 0;
}

STUB(void, freeifaddrs, (free(all->ifa_addr), free(all)), struct ifaddrs *all)
STUB(void, meta_preload, (void)0, const char *location)
STUB(int, mallopt, 1, int parameter, int value)
STUB(int, lock_take, 0, struct lock *l, unsigned ms)
STUB(void, lock_release, (void)0, struct lock *l)
STUB(int, foreign_set_socket_access, 0, const char *path, gid_t group, mode_t mode)
STUB(int, RAND_bytes, getrandom(bytes, (size_t)len, 0) > 0, unsigned char *bytes, int len)
STUB(int, RAND_priv_bytes, RAND_bytes(bytes, len), unsigned char *bytes, int len)
STUB(pid_t, getpid, self->pid, void)
STUB(uid_t, geteuid, self->is_root ? 0 : 1000, void)
STUB(uid_t, getuid, 1000, void)
STUB(int, cli_start_notifier, 0, struct cli *c, struct child *notifier)
STUB(struct passwd *, getpwuid, NULL, uid_t uid)
STUB(int, isatty, 0, int fd)
STUB(int, prctl, 0, int option, ...)
STUB(int, malloc_trim, 0, size_t pad)
STUB(int, mlockall, 0, int flags)
STUB(unsigned, alarm, 0, unsigned seconds)
STUB(int, get_nprocs, 2, void)
STUB(sighandler_t, signal, SIG_DFL, int signo, sighandler_t handler)
STUB(int, sigaction, 0, int signo, const struct sigaction *action, struct sigaction *old)
STUB(int, sigprocmask, 0, int how, const sigset_t *set, sigset_t *old)
STUB(int, pthread_sigmask, 0, int how, const sigset_t *set, sigset_t *old)
STUB(int, clofork_set, fd, int fd)
STUB(void, clofork_close, (void)close(fd), int fd)
STUB(struct cpu_thread, cpu_read_thread, (struct cpu_thread){0}, void)
STUB(unsigned, device_list, 0, const char *volume, struct mapped_device *d, unsigned max)
STUB(unsigned, device_list_briefly, 0, struct mapped_device *d, unsigned max)
STUB(struct sealer *, sealer_new, (struct sealer *)&world, void)
STUB(void, sealer_free, (void)0, struct sealer *s)
