/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/outage.h"

#include <errno.h>
#include <stdlib.h>

struct hosts {
	uint32_t all, down;
};

struct domain {
	bool responds, missed, counted; /* as a host */
	struct hosts rack, zone;
};

static bool is_lost_whole(const struct hosts *h)
{
	return h->down > 1 && h->down == h->all;
}

/* Hosts that are gone for good do not count: else each failure would bring an outage closer. */
static bool is_outage(const struct place_store *stores, const struct place_sighting *seen,
		      uint32_t count, struct domain *by_number)
{
	struct hosts cluster = {0};

	for (uint32_t i = 0; i < count; i++) {
		struct domain *host = &by_number[stores[i].host];

		host->responds |= seen[i].sign != PLACE_SILENT || seen[i].maintenance;
		host->missed |= !seen[i].given_up && !stores[i].closed;
	}
	for (uint32_t i = 0; i < count; i++) {
		struct domain *host = &by_number[stores[i].host];
		struct hosts *in[] = {&cluster, &by_number[stores[i].rack].rack,
				      &by_number[stores[i].zone].zone};

		for (unsigned k = 0; k < 3 && !host->counted && (host->responds || host->missed);
		     k++) {
			in[k]->all++;
			in[k]->down += !host->responds;
		}
		host->counted = true;
	}
	for (uint32_t i = 0; i < count; i++)
		if (is_lost_whole(&by_number[i].rack) || is_lost_whole(&by_number[i].zone))
			return true;
	return cluster.down > 1 && cluster.down * 4 > cluster.all;
}

static enum place_state judge_store(const struct place_sighting *s, bool outage, uint64_t wait_s)
{
	if (s->maintenance || s->sign == PLACE_UNUSABLE)
		return PLACE_ABSENT;
	if (s->sign == PLACE_WORKS)
		return PLACE_UP;
	if (s->sign == PLACE_FAILED || s->given_up)
		return PLACE_OUT;
	return s->down_s >= wait_s && !outage ? PLACE_OUT : PLACE_ABSENT;
}

int place_judge_stores(struct place_store *stores, const struct place_sighting *seen,
		       uint32_t count, uint64_t wait_s)
{
	struct domain *by_number = calloc(count + 1, sizeof(*by_number));
	bool outage;

	if (!by_number)
		return -ENOMEM;
	outage = is_outage(stores, seen, count, by_number);
	free(by_number);
	for (uint32_t i = 0; i < count; i++)
		stores[i].state = judge_store(&seen[i], outage, wait_s);
	return outage;
}
