/* SPDX-License-Identifier: BSD-2-Clause */
/* For a caller that has to prepare the disk before store_format(). */
#ifndef XBD_STORE_RECOVERY_FORMAT_H
#define XBD_STORE_RECOVERY_FORMAT_H

#include "engine/store/store.h"

/* False = store_format() would fail before its first write. */
bool store_fits(uint64_t disk_bytes, const struct store_format_args *args);

#endif
