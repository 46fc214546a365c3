/* SPDX-License-Identifier: BSD-2-Clause */
/* The tags of several headers at once, in the lanes of a vector unit where there is one. */
#ifndef XBD_CORE_TAGS_H
#define XBD_CORE_TAGS_H

#include <stdint.h>

#include "proto/siphash.h"

#define TAGS_AT_ONCE 4u

/* xbd_siphash56() of 1 to TAGS_AT_ONCE headers: 64 bytes each, at any alignment. */
void tags_compute(const struct xbd_key *key, const void *const *header, unsigned count,
		  uint64_t tag[TAGS_AT_ONCE]);

#endif
