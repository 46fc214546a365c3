/* SPDX-License-Identifier: BSD-2-Clause */
/* Included before the store's sources. Small limits: they are reached now and then, and a store
 * opens without clearing megabytes. */
#ifndef XBD_SMALL_STORE_H
#define XBD_SMALL_STORE_H

#include "engine/store/internal.h"
#undef TXN_MAX
#undef RUN_MAX
#undef STATES_MAX
#define TXN_MAX	   48u
#define RUN_MAX	   128u
#define STATES_MAX 64u

#endif
