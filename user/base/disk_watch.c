/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/disk_watch.h"

#include "base/minmax.h"

#define WINDOW_NS      (500 * NS_MS)
#define WINDOW_SAMPLES 4u
#define CONFIRM_NS     (300 * NS_MS)
#define VALID_NS       (60 * NS_S)

void disk_watch_begin(struct disk_watch *w, unsigned kind, uint64_t now_ns)
{
	if (!w->kind[kind].pending++)
		w->kind[kind].progress_at = now_ns;
}

void disk_watch_end(struct disk_watch *w, unsigned kind, uint64_t now_ns, uint64_t took_ns)
{
	struct disk_watch_kind *k = &w->kind[kind];

	k->pending--;
	k->progress_at = now_ns;
	if (!k->samples++) {
		k->window_at = now_ns;
		k->least_ns = took_ns;
	}
	k->least_ns = min_u64(k->least_ns, took_ns);
	/* A recovery counts at once: the disk may get no more requests of this kind. */
	k->latency_ns = min_u64(k->latency_ns, took_ns + 1);
	if (k->samples < WINDOW_SAMPLES || now_ns - k->window_at < WINDOW_NS)
		return;
	k->latency_ns = k->least_ns + 1;
	k->measured_at = now_ns;
	k->samples = 0;
}

static uint64_t waited_ns(const struct disk_watch *w, uint64_t now_ns)
{
	uint64_t since = now_ns;

	for (unsigned i = 0; i < DISK_WATCH_KINDS; i++)
		if (w->kind[i].pending)
			since = min_u64(since, w->kind[i].progress_at);
	return now_ns - since;
}

/* After a stall of the process every request is overdue, so one look proves nothing. */
void disk_watch_tick(struct disk_watch *w, uint64_t now_ns)
{
	if (waited_ns(w, now_ns) < DISK_HUNG_NS - CONFIRM_NS)
		w->suspect_ns = 0;
	else
		w->suspect_ns += min_u64(now_ns - w->tick_at, CONFIRM_NS / 3);
	w->tick_at = now_ns;
}

uint64_t disk_watch_hung_ns(const struct disk_watch *w, uint64_t now_ns)
{
	return w->suspect_ns > CONFIRM_NS ? waited_ns(w, now_ns) : 0;
}

uint64_t disk_watch_latency_ns(const struct disk_watch *w, uint64_t now_ns)
{
	uint64_t most = 0;

	for (unsigned i = 0; i < DISK_WATCH_KINDS; i++)
		if (now_ns < w->kind[i].measured_at + VALID_NS)
			most = max_u64(most, w->kind[i].latency_ns);
	return most;
}
