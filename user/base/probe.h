/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Points where `xbd trace`, or any other tool that knows USDT, can look into a running daemon. Off,
 * a probe is a test of a counter in memory that the kernel raises while somebody looks; its
 * arguments are not even evaluated.
 */
#ifndef XBD_BASE_PROBE_H
#define XBD_BASE_PROBE_H

#ifdef XBD_PROBES

/* Arguments in registers: every reader of the notes understands those. */
#define STAP_SDT_ARG_CONSTRAINT nr
#define SDT_USE_VARIADIC	1
#define _SDT_HAS_SEMAPHORES	1
#include <sys/sdt.h>

/* Once, in the file that has the probe. Its note names the counter, so LTO must not rename that. */
#define XBD_PROBE_DEFINE(name)                                                                     \
	volatile unsigned short xbd_##name##_semaphore                                             \
		__attribute__((section(".probes"), used, visibility("hidden")))
/* Does anybody look? For what a probe needs and would cost time otherwise. */
#define XBD_PROBED(name) __builtin_expect(xbd_##name##_semaphore, 0)
#define XBD_PROBE(name, ...)                                                                       \
	do {                                                                                       \
		if (XBD_PROBED(name))                                                              \
			STAP_PROBEV(xbd, name, ##__VA_ARGS__);                                     \
	} while (0)

#else

#define XBD_PROBE_DEFINE(name) _Static_assert(1, #name)
#define XBD_PROBED(name)       0
#define XBD_PROBE(name, ...)                                                                       \
	do {                                                                                       \
	} while (0)

#endif

#endif
