/* SPDX-License-Identifier: BSD-2-Clause */
/* Receive queues of a network card as people write them: "16" or "4-7, 12". */
#ifndef XBD_QUEUES_H
#define XBD_QUEUES_H

#include <stddef.h>
#include <stdint.h>

#define QUEUES_TEXT 256 /* enough for each set of queues */

/* A bit each; "" = 0. 0 or -EINVAL, with one line in `why` that quotes what is wrong. */
int queues_parse(const char *text, uint64_t *out, char *why, size_t why_size);
void queues_text(uint64_t queues, char *buf, size_t size);

#endif
