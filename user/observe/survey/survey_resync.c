/* SPDX-License-Identifier: BSD-2-Clause */
/* The progress of a rebuild by another host, from the blocks that the stores count. */
#include "observe/survey/survey.h"
#include "sys/io/clock.h"

/* Blocks that were only overwritten do not show, so this is 0 for a node that was briefly down. */
long long survey_count_lacking(const struct copies *c, const char *node)
{
	long long blocks = 0;

	FOR_ALL_MEMBERS (c->v, i, k) {
		const struct copy *copy = &c->of[i][k];
		const bool lacks =
			copy->held ? copies_lacks(c, i, k) : !(copies_find_idle(c, i) >> k & 1);

		if (copy->here && lacks && !strcmp(node_in(c->v, i, k), node) &&
		    copies_used(c, i) > copy->used)
			blocks += copies_used(c, i) - copy->used;
	}
	return blocks * XBD_BLOCK_SIZE;
}

static bool is_rebuild(const struct finding *f)
{
	return f->code == FINDING_REPLICAS_RESYNCING_ELSEWHERE && f->resync_bytes > 0;
}

bool survey_has_rebuilds(const struct survey *s)
{
	FOR_EACH (f, s->findings)
		if (is_rebuild(f))
			return true;
	return false;
}

/* False: the volume cannot be queried. */
static bool count_again(struct survey *s, struct finding *f)
{
	AUTO(meta_volume) v = {0};
	AUTO(copies) c = {0};

	if (cluster_get_volume(s->cl, f->name, &v) || copies_ask(&c, s->cl, &s->nodes, &v))
		return false;
	f->resync_bytes = survey_count_lacking(&c, f->node);
	return true;
}

void survey_time_rebuilds(struct survey *s, int64_t since_ms)
{
	FOR_EACH (f, s->findings) {
		const long long before = f->resync_bytes;

		if (is_rebuild(f) && count_again(s, f))
			f->resync_rate = before > f->resync_bytes
						 ? (before - f->resync_bytes) * 1000 /
							   (clock_now_ms() - since_ms + 1)
						 : 0;
	}
}
