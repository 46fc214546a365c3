/* SPDX-License-Identifier: BSD-2-Clause */
/* Fuzzes the manifest of a backup: what is accepted is written back the same, with safe names. */
#include <string.h>

#include "input.h"
#include "ops/backup/manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_auto_t *input = json_loadb((const char *)data, size, 0, NULL);
	json_auto_t *first = NULL, *second = NULL;
	struct backup b = {0}, again = {0};

	manifest_decode(input, &b);
	XBD_ASSERT(series_can_restore(&(struct series){&b, 1}, &b) == (b.n && !*b.base));
	if (*b.damage)
		return 0;
	for (unsigned i = 0; i < b.n; i++)
		XBD_ASSERT(!strchr(b.at[i].volume, '/'));
	first = manifest_encode(&b);
	manifest_decode(first, &again);
	second = manifest_encode(&again);
	XBD_ASSERT(!*again.damage && json_equal(first, second));
	return 0;
}
