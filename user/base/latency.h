/* SPDX-License-Identifier: BSD-2-Clause */
/* How long operations take, counted in classes with fixed bounds. */
#ifndef XBD_BASE_LATENCY_H
#define XBD_BASE_LATENCY_H

#include <stdint.h>

/* X(name): operations of clients on a volume, and of a daemon on its disk. */
#define LATENCY_OPERATIONS(X)                                                                      \
	X(read)                                                                                    \
	X(write)                                                                                   \
	X(zero)                                                                                    \
	X(trim)                                                                                    \
	X(flush)

enum latency_operation {
#define X(name) LATENCY_##name,
	LATENCY_OPERATIONS(X)
#undef X
		LATENCY_OPERATION_END /* any other, which is not measured */
};

/* Three bounds for each power of ten, from 10 us to 10 s. */
#define LATENCY_BOUNDS 19u
extern const uint64_t latency_bound_ns[LATENCY_BOUNDS];

struct latency_classes {
	uint64_t sum_ns;
	uint64_t count[LATENCY_BOUNDS + 1]; /* of each class; the last one is above all bounds */
};

/* By enum latency_operation. */
struct latencies {
	struct latency_classes of[LATENCY_OPERATION_END];
};

/* Nothing for LATENCY_OPERATION_END. */
void latency_count(struct latencies *l, enum latency_operation op, uint64_t ns);

void latencies_add(struct latencies *sum, const struct latencies *l);

#endif
