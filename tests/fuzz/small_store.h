/* SPDX-License-Identifier: BSD-2-Clause */
/* Included before the store's sources: with a sanitizer, large allocations cost more than all else.
 */
#ifndef XBD_FUZZ_SMALL_STORE_H
#define XBD_FUZZ_SMALL_STORE_H

#include "../unit/engine/store/small.h"
#undef SCRATCH_BYTES
#undef CHECKPOINT_PAGES
#define SCRATCH_BYTES	 FMT_EXT_BYTES
#define CHECKPOINT_PAGES (SCRATCH_BYTES / FMT_PAGE / CHECKPOINT_BUFS)

#endif
