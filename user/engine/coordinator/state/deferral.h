/* SPDX-License-Identifier: BSD-2-Clause */
/* The last round of lease renewals. A part of struct co. Owner: liveness/defer.c */
#ifndef XBD_CO_DEFERRAL_H
#define XBD_CO_DEFERRAL_H

#include <stdbool.h>
#include <stdint.h>

struct co_deferral {
	uint64_t round_at;
	uint64_t arrivals;   /* co_operations.arrivals at that time */
	uint64_t skipped_at; /* the latest renewal that was skipped; 0 = none */
	bool allowed;	     /* few requests came before that round */
};

#endif
