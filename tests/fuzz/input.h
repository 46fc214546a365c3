/* SPDX-License-Identifier: BSD-2-Clause */
/* What the targets for text and JSON share. */
#ifndef XBD_FUZZ_INPUT_H
#define XBD_FUZZ_INPUT_H

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static inline void free_text(char **text)
{
	free(*text);
}
#define OWNED_TEXT __attribute__((cleanup(free_text))) char

/* A copy with a NUL, for free(). */
char *input_text(const uint8_t *data, size_t size);
/* The path of a file of mode 0600 with this content. It is valid until the next call. */
const char *input_file(const void *data, size_t size);
/* A directory that is removed at exit. */
const char *input_dir(void);

/*
 * Changes one value, as changes of bytes seldom leave JSON valid. Returns the new size, or 0 if the
 * input is no JSON.
 */
size_t mutate_json(uint8_t *data, size_t size, size_t max, unsigned seed);

#endif
