/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A preloaded library that makes a cluster under callgrind deterministic, for scripts/bench cost.
 *
 * Its processes form a ring of pipes, and only the holder of a token runs. It passes the token on
 * where its event loop would sleep. Time is virtual, also for BPF programs, and advances only with
 * the token. So batches and timers depend neither on the machine's speed nor on its load.
 *
 * XBD_LOCKSTEP="IN OUT MEMBERS" names a process's two pipes and the size of the ring. Four zero
 * bytes in one of the pipes start the ring. When one process exits, all do.
 */
#ifndef XBD_BENCH_LOCKSTEP_H
#define XBD_BENCH_LOCKSTEP_H

#include <linux/bpf.h>

/* All processes dump and reset their counts. */
void lockstep_mark(void);

/* BPF_PROG_LOAD of a program whose clock helpers are replaced by reads of the map's first word. */
long lockstep_load_program(long (*call)(long, ...), const union bpf_attr *attr, int clock_map);

#endif
