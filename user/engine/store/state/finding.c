/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/finding.h"

#include <stdio.h>

#include "engine/store/internal.h"

static const struct {
	const char *text;
	uint16_t number;
	uint8_t class;
} table[] = {
#define X(name, number, class, text) {text, number, FINDING_##class},
	STORE_FINDINGS(X)
#undef X
};

unsigned store_finding_number(uint32_t kind)
{
	XBD_ASSERT(kind < FINDING_END);
	return table[kind].number;
}

enum finding_class store_finding_class(uint32_t kind)
{
	XBD_ASSERT(kind < FINDING_END);
	return (enum finding_class)table[kind].class;
}

static void write_place(const struct store_finding *f, char *text, size_t size)
{
	unsigned long long at = f->at;
	unsigned number = store_finding_number(f->kind);

	if (f->kind == FINDING_SUPER_COPY)
		snprintf(text, size, "copy %llu", at);
	else if (f->kind == FINDING_CUTS_COPY || f->kind == FINDING_CUTS_LOST ||
		 f->kind == FINDING_SUPER_STALE || f->kind == FINDING_STAMPS_STALE ||
		 f->kind == FINDING_TABLE_SPACE)
		snprintf(text, size, "all shards");
	else if (f->kind == FINDING_SHARD_DEMOTED)
		snprintf(text, size, "shard %u", f->shard);
	else if (f->kind == FINDING_CUT_KNOWN_BAD)
		snprintf(text, size, "shard %u snapshot version %u.%llu", f->shard,
			 XBD_VER_EPOCH(f->ver), (unsigned long long)XBD_VER_SEQ(f->ver));
	else if (number / 100 <= 2 || f->kind == FINDING_SPACEMAP_PAGE ||
		 f->kind == FINDING_DIRECTORY_COPY || f->kind == FINDING_DIRECTORY_LOST)
		snprintf(text, size, "page %llu", at);
	else if (number / 100 == 4 && f->kind != FINDING_TAIL_REPAIRED &&
		 f->kind != FINDING_TAIL_TORN)
		snprintf(text, size, "journal block %llu", at);
	else if (!f->ver)
		snprintf(text, size, "shard %u block %llu", f->shard, at);
	else
		snprintf(text, size, "shard %u block %llu version %u.%llu", f->shard, at,
			 XBD_VER_EPOCH(f->ver), (unsigned long long)XBD_VER_SEQ(f->ver));
}

void store_finding_text(const struct store_finding *f, char *text, size_t size)
{
	char where[80], sums[64] = "";

	XBD_ASSERT(size);
	write_place(f, where, sizeof(where));
	if (f->kind == FINDING_DATA_DAMAGED)
		snprintf(sums, sizeof(sums), ", checksum %08x instead of %08x", f->got, f->want);
	snprintf(text, size, "%u %s: %s%s", table[f->kind].number, table[f->kind].text, where,
		 sums);
}

/* --- damage that was found: kept for store_take_finding, or only counted --- */

void st_add_finding(struct store *st, const struct store_finding *f)
{
	struct findings *all = &st->findings;

	XBD_ASSERT(f->kind < FINDING_END);
	all->count[f->kind]++;
	if (all->kept < FINDINGS_MAX)
		all->ring[(all->first + all->kept++) % FINDINGS_MAX] = *f;
}

bool store_take_finding(struct store *st, struct store_finding *out)
{
	struct findings *all = &st->findings;

	XBD_ASSERT(all->kept <= FINDINGS_MAX);
	if (!all->kept)
		return false;
	*out = all->ring[all->first];
	all->first = (all->first + 1) % FINDINGS_MAX;
	all->kept--;
	return true;
}

uint64_t store_count_findings(const struct store *st, uint32_t kind)
{
	XBD_ASSERT(kind < FINDING_END);
	return st->findings.count[kind];
}
