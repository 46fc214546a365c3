/* SPDX-License-Identifier: BSD-2-Clause */
/* The state of a node's disk as it is sent to owners: XBD_DISK_BITS in proto/wire.h. */
#ifndef XBD_DISK_REPORT_H
#define XBD_DISK_REPORT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/minmax.h"
#include "base/time.h"
#include "proto/wire.h"

#define XBD_DISK_HUNG	16u
#define XBD_DISK_SHIFT	5u /* of a code: the latency on a logarithmic scale, or the following */
#define XBD_DISK_FAILED 127u

struct disk_report {
	bool hung, failed;
	uint64_t latency_ns; /* 0 = not known */
};

static inline uint64_t disk_report_encode(struct disk_report d)
{
	uint64_t quarters = min_u64(4 * d.latency_ns / NS_US, UINT32_MAX / 2), code = 0;

	if (d.latency_ns) {
		for (quarters = max_u64(quarters, 4); quarters >= 8; quarters /= 2)
			code += 4;
		code += quarters - 3;
	}
	return (d.failed ? XBD_DISK_FAILED : code) << XBD_DISK_SHIFT | (d.hung ? XBD_DISK_HUNG : 0);
}

static inline struct disk_report disk_report_decode(uint64_t bits)
{
	uint64_t code = (bits & XBD_DISK_BITS) >> XBD_DISK_SHIFT;
	struct disk_report d = {.hung = bits & XBD_DISK_HUNG, .failed = code == XBD_DISK_FAILED};

	if (code && !d.failed)
		d.latency_ns = ((4 + (code - 1) % 4) << (code - 1) / 4) * NS_US / 4;
	return d;
}

#endif
