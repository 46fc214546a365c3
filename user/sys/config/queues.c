/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/queues.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "sys/config/text.h"

#define QUEUE_MAX 63u

/* "12" or "4-7" */
static int add_queues(char *text, void *arg, char *why, size_t why_size)
{
	uint64_t *queues = arg, first, last;
	char *to = strchr(text, '-');

	if (to)
		*to++ = 0;
	if (text_number(text, 0, QUEUE_MAX, &first, NULL, 0) ||
	    text_number(to ? to : text, first, QUEUE_MAX, &last, NULL, 0))
		return text_why(
			why, why_size, -EINVAL,
			"\"%s%s%s\" is not a receive queue: use 0 to %u, or ranges such as 4-7",
			text, to ? "-" : "", to ? to : "", QUEUE_MAX);
	for (uint64_t q = first; q <= last; q++)
		*queues |= 1ull << q;
	return 0;
}

int queues_parse(const char *text, uint64_t *out, char *why, size_t why_size)
{
	uint64_t queues = 0;
	int err = text_list(text, add_queues, &queues, why, why_size);

	if (!err)
		*out = queues;
	return err;
}

void queues_text(uint64_t queues, char *buf, size_t size)
{
	size_t at = 0;

	buf[0] = 0;
	for (unsigned q = 0; q <= QUEUE_MAX && at < size; q++) {
		unsigned last = q;

		if (!(queues >> q & 1))
			continue;
		while (last < QUEUE_MAX && queues >> (last + 1) & 1)
			last++;
		at += (size_t)snprintf(buf + at, size - at, "%s%u", at ? "," : "", q);
		if (last > q && at < size)
			at += (size_t)snprintf(buf + at, size - at, "-%u", last);
		q = last;
	}
}
