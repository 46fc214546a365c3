/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/latency.h"

#define DECADE(ns) 1 * (ns), 2 * (ns), 5 * (ns)

const uint64_t latency_bound_ns[LATENCY_BOUNDS] = {
	DECADE(10000ull),     DECADE(100000ull),     DECADE(1000000ull), DECADE(10000000ull),
	DECADE(100000000ull), DECADE(1000000000ull), 1 * 10000000000ull,
};

void latency_count(struct latencies *l, enum latency_operation op, uint64_t ns)
{
	unsigned class = 0;

	if (op >= LATENCY_OPERATION_END)
		return;
	while (class < LATENCY_BOUNDS && ns > latency_bound_ns[class])
		class++;
	l->of[op].sum_ns += ns;
	l->of[op].count[class]++;
}

void latencies_add(struct latencies *sum, const struct latencies *l)
{
	for (unsigned op = 0; op < LATENCY_OPERATION_END; op++) {
		sum->of[op].sum_ns += l->of[op].sum_ns;
		for (unsigned i = 0; i <= LATENCY_BOUNDS; i++)
			sum->of[op].count[i] += l->of[op].count[i];
	}
}
