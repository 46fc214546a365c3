/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/progress.h"

#include <stdio.h>

#include "control/text.h"
#include "sys/io/clock.h"

#define EVERY_MS 10000

const char *backup_progress_update(struct backup_progress *p, uint64_t done)
{
	const int64_t now_ms = clock_now_ms();
	unsigned long long left_s;
	uint64_t rate;

	if (!p->since_ms)
		p->since_ms = p->told_ms = now_ms;
	if (now_ms - p->told_ms < EVERY_MS)
		return NULL;
	p->told_ms = now_ms;
	rate = done * 1000 / (uint64_t)(now_ms - p->since_ms);
	if (!rate || done >= p->total) {
		snprintf(p->text, sizeof(p->text), "%s, %s/s", SIZE_TEXT(done), SIZE_TEXT(rate));
		return p->text;
	}
	left_s = (p->total - done) / rate;
	snprintf(p->text, sizeof(p->text), "%.12s of %.12s, %.12s/s, about %llu:%02llu:%02llu left",
		 SIZE_TEXT(done), SIZE_TEXT(p->total), SIZE_TEXT(rate), left_s / 3600,
		 left_s / 60 % 60, left_s % 60);
	return p->text;
}
