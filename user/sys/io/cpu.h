/* SPDX-License-Identifier: BSD-2-Clause */
/* CPU accounting of the kernel. Reads /proc, so it is too slow to call per request. */
#ifndef XBD_IO_CPU_H
#define XBD_IO_CPU_H

#include <stdint.h>

struct cpu_thread {
	uint64_t run_ns;
	uint64_t wait_ns; /* runnable, but without a CPU; 0 if the kernel does not count that */
};
/* Of the calling thread, since its start. */
struct cpu_thread cpu_read_thread(void);

struct cpu_machine {
	uint64_t idle, total; /* clock ticks of all CPUs; 0 = unknown */
};
struct cpu_machine cpu_read_machine(void);

#endif
