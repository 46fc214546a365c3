/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef XBD_JSON_ITEMS_H
#define XBD_JSON_ITEMS_H

/* Loops over a JSON array, which may be NULL. `break` does not end the loop. */
#define FOR_ITEMS(item, array)                                                                     \
	for (size_t item##_at = 0; item##_at < json_array_size(array); item##_at++)                \
		for (json_t *item = json_array_get(array, item##_at); item; item = NULL)

#endif
