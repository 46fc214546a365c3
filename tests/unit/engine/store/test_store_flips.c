/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One bit flips on disk: in any copy of the superblock, a shard page in use, a table page, a
 * journal block, the data of a block, or what an orderly close has saved of the tables. Nothing may
 * come of it but that the block whose data it is, is told damaged: all else must read as before,
 * and no shard may lose its standing.
 *
 *   test_store_flips [FLIPS [SEED [SECONDS]]]
 */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "engine/store/table/pages.h"
#include "trial.h"

#define ULL unsigned long long

enum zone { SUPER, SHARD, TABLE, JOURNAL, DATA, SUMMARY, ZONES };
static const char *const zone_name[] = {"superblock", "shard page", "table page",
					"journal",    "data",	    "summary of the tables"};

/* A page that is in use; 0 = none of this kind now. */
static uint64_t page_in(struct trial *r, enum zone zone)
{
	const struct store *st = r->rig.st;
	const struct fmt_super *sb = st->super;
	const struct shard *sh = shard_at(st, (uint32_t)trial_rand(r, MODEL_SHARDS));
	uint32_t block = MODEL_FIRST + (uint32_t)trial_rand(r, MODEL_BLOCKS);
	uint32_t ext = sh->page.ext[block / fmt_ext_blocks(sb)];
	uint32_t page = fmt_page_of(sb, block) % FMT_EXT_PAGES;
	struct entry e;
	uint64_t at;
	uint64_t copy = trial_rand(r, 2), used = st->journal.next_lsn - 1 - st->checkpoint.lsn;

	switch (zone) {
	case SUPER:
		return super_offset(sb->bytes, (uint32_t)trial_rand(r, FMT_SUPER_COPIES)) + 1;
	case SHARD:
		return sb->shards_at + (copy * sb->shards_max + sh->index) * FMT_PAGE + 1;
	case TABLE:
		at = ext ? page_offset(st, ext - 1, page, (uint32_t)copy) : 0;
		return at ? at + 1 : 0;
	case JOURNAL:
		return !used ? 0
			     : sb->journal_at +
				       (st->checkpoint.lsn + 1 + trial_rand(r, used)) %
					       st->journal.ring * FMT_PAGE +
				       1;
	default:
		return table_find(st, sh, block, &e) && slot_is_real(e.slot)
			       ? slot_offset(st, e.slot & ~SLOT_BAD) + 1
			       : 0;
	}
}

static void flip(struct trial *r, uint64_t page)
{
	struct fakedisk *fd =
		fakedisk_after_cut(r->rig.fd, FAKEDISK_CUT_NONE, trial_rand(r, UINT32_MAX));
	uint64_t at = page - 1 + trial_rand(r, FMT_PAGE);
	uint8_t b;

	trial_check(r, fd, "out of memory");
	fakedisk_peek(fd, at, 1, &b);
	b ^= (uint8_t)(1u << trial_rand(r, 8));
	fakedisk_poke(fd, at, &b, 1);
	trial_check_cut(r, fd, 0);
	fakedisk_free(fd);
}

/* Of a store that was closed: any page of its summary, or the one that names them; 0 = it has none.
 */
static uint64_t summary_page(struct trial *r)
{
	static struct summary_page p;
	struct summary_name name;
	uint64_t at;

	fakedisk_peek(r->rig.fd, SUMMARY_NAME_AT, sizeof(name), &name);
	if (!name.pages)
		return 0;
	fakedisk_peek(r->rig.fd, name.places, sizeof(p), &p);
	at = trial_rand(r, p.index + 1ull);
	if (at == p.index)
		return name.places + 1;
	return p.place[at].offset + trial_rand(r, p.place[at].pages) * FMT_PAGE + 1;
}

/* Returns how many bits were flipped. */
static uint64_t flip_summary(struct trial *r)
{
	uint64_t n = 0, page;

	trial_check(r, rig_close(&r->rig) == 0, "close failed");
	for (; n < 20 && (page = summary_page(r)); n++)
		flip(r, page);
	return n;
}

#define FLIPS_FOR_ALL 1000u /* by then each zone must have had one */

static bool hit_all(const uint64_t *n)
{
	return n[SUPER] && n[SHARD] && n[TABLE] && n[JOURNAL] && n[DATA] && n[SUMMARY];
}

int main(int argc, char **argv)
{
	uint64_t flips = argc > 1 ? strtoull(argv[1], NULL, 0) : 10000, n[ZONES] = {0}, all = 0;
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 0) : 1;
	double seconds = argc > 3 ? strtod(argv[3], NULL) : argc > 1 ? 1e9 : 20;
	time_t start = time(NULL);

	mallopt(M_MMAP_THRESHOLD, 3 << 19);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	for (; all < flips && difftime(time(NULL), start) < seconds; seed++) {
		struct trial *r = trial_new(seed);

		r->crashes = r->ckpt_crashes = 0;
		r->faults = true;
		trial_work(r, 50 + (unsigned)trial_rand(r, 300));
		trial_settle(r);
		for (unsigned i = 0; i < 100 && all < flips; i++) {
			enum zone zone = (enum zone)trial_rand(r, SUMMARY);
			uint64_t page = page_in(r, zone);

			if (!page)
				continue;
			flip(r, page);
			n[zone]++;
			all++;
		}
		n[SUMMARY] += flip_summary(r);
		trial_free(r);
		if (all >= flips && all < FLIPS_FOR_ALL && !hit_all(n))
			flips += 20; /* some trials have nothing in a zone */
	}
	printf("%llu bits flipped, none taken for contents; %llu times a block was told damaged\n",
	       (ULL)all, (ULL)total.bad);
	for (unsigned i = 0; i < ZONES; i++)
		printf("  %6llu in the %s\n", (ULL)n[i], zone_name[i]);
	return hit_all(n) ? 0 : 1;
}
