/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * xbd store check: verifies tables and data of a store that is not in use. Looking writes nothing;
 * with --repair the store is opened as a daemon would, which corrects what has a second copy, marks
 * what is damaged so that its peers repair it, and closes it in order.
 */
#include "cmd/cli.h"
#include "ops/setup/offline.h"
#include "engine/store/scrub.h"

struct check {
	struct cli *c;
	struct offline o;
	struct scrub scrub;
	json_t *list;
	bool repair;
	uint64_t found[FINDING_LOST + 1]; /* by enum finding_class */
};

/* After a power cut, half-written second copies are no damage: they are written again anyway. */
static enum finding_class class_of(const struct check *k, uint32_t kind)
{
	enum finding_class class = store_finding_class(kind);
	struct store_info i;

	store_info(k->o.store, &i);
	return class == FINDING_REPAIRABLE && !i.recovery.clean ? FINDING_NOTE : class;
}

static void print_finding(struct check *k, const struct store_finding *f)
{
	static const char *const what[] = {"note", "damaged", "lost"};
	enum finding_class class = class_of(k, f->kind);
	char text[256];

	k->found[class]++;
	store_finding_text(f, text, sizeof(text));
	if (k->list)
		PACK_ITEM(k->list, "{s:I,s:s,s:I,s:I,s:s}", "number",
			  (json_int_t)store_finding_number(f->kind), "class", what[class], "shard",
			  (json_int_t)f->shard, "at", (json_int_t)f->at, "text", text);
	else
		printf("%s%s\n", class == FINDING_NOTE ? "note: " : "", text);
}

static void print_findings(struct check *k)
{
	struct store_finding f;

	while (store_take_finding(k->o.store, &f))
		print_finding(k, &f);
}

/* The next damaged block of the shard from *at on, if need be when its table page is read. */
static bool find_known(struct check *k, uint32_t shard, uint32_t *at, uint64_t *ver)
{
	int err = 0;

	while (!store_find_bad_block(k->o.store, shard, at, ver)) {
		if (err || !store_is_reading_tables(k->o.store))
			return false;
		err = loop_turn(&k->o.loop, !io_disk_run(k->o.disk));
	}
	return true;
}

static void print_damaged_cuts(struct check *k, uint32_t shard)
{
	struct store_finding f = {.kind = FINDING_CUT_KNOWN_BAD, .shard = shard};
	struct xbd_cut cut;

	while (store_list_cuts(k->o.store, shard, f.ver + 1, &cut, 1)) {
		f.ver = cut.ver;
		if (cut.flags & XBD_CUT_F_DAMAGED)
			print_finding(k, &f);
	}
}

/* Damage that the tables know of already: a read tells nothing new about it. */
static void tell_known(struct check *k)
{
	struct store_finding f = {.kind = FINDING_DATA_KNOWN_BAD};

	for (f.shard = 0; f.shard < XBD_SHARDS_MAX; f.shard++) {
		uint32_t at = 0, end = 0;

		/* the search wraps around */
		for (; find_known(k, f.shard, &at, &f.ver) && at >= end; end = ++at) {
			f.at = at;
			print_finding(k, &f);
		}
		print_damaged_cuts(k, f.shard);
	}
}

static int read_all(struct check *k)
{
	static const struct scrub_config fast = {0};
	int err = scrub_init(&k->scrub, k->o.store, &fast);

	while (!err && !k->scrub.counters.passes) {
		scrub_tick(&k->scrub, loop_now(&k->o.loop));
		if (k->scrub.busy)
			err = loop_turn(&k->o.loop, !io_disk_run(k->o.disk));
		print_findings(k);
		if (store_has_failed(k->o.store) && !k->scrub.busy) /* the pass would never end */
			return -XBD_EFAILED;
	}
	return err;
}

static int run_check(struct check *k, const char **why)
{
	int err = offline_open(&k->o, k->c->line.arg[0], !k->repair, why);

	if (err)
		return err;
	*why = "cannot read the store";
	print_findings(k);
	tell_known(k);
	if (!cmd_opt(&k->c->line, "quick"))
		err = read_all(k);
	if (!err && k->repair)
		err = offline_close(&k->o);
	return err;
}

static int exit_status(const struct check *k)
{
	if (k->found[FINDING_LOST] || (k->found[FINDING_REPAIRABLE] && !k->repair))
		return CHECK_LEFT;
	return k->found[FINDING_REPAIRABLE] ? CHECK_CORRECTED : CHECK_CLEAN;
}

static void print_summary(const struct check *k)
{
	unsigned long long mended = k->found[FINDING_REPAIRABLE], lost = k->found[FINDING_LOST];
	const char *path = k->c->line.arg[0];
	struct store_info i;

	store_info(k->o.store, &i);
	if (!i.recovery.clean)
		printf("%s: %s shutdown; %llu journal block%s %s\n", path,
		       i.recovery.stopped ? "clean" : "unclean",
		       (unsigned long long)i.recovery.journal_blocks,
		       PLURAL(i.recovery.journal_blocks),
		       k->repair ? "replayed" : "will be replayed when the daemon opens it");
	if (mended)
		printf("%s: %llu recoverable from a second copy%s\n", path, mended,
		       k->repair ? ", corrected"
				 : ": use --repair, or start the daemon, to correct them");
	if (lost)
		printf("%s: %llu recoverable only from other replicas, which repair them when the "
		       "daemon runs; \"xbd status\" names blocks that no replica has\n",
		       path, lost);
	if (!mended && !lost)
		printf("%s: clean, %llu block%s of data verified\n", path,
		       (unsigned long long)k->scrub.counters.blocks,
		       PLURAL(k->scrub.counters.blocks));
}

int cmd_store_check(struct cli *c)
{
	struct check k = {.c = c, .repair = cmd_opt(&c->line, "repair")};
	const char *why = "";
	int err;

	k.list = c->line.json ? json_array() : NULL;
	err = run_check(&k, &why);
	if (err) {
		cli_fail(c, "%s", why);
		json_decref(k.list);
		err = CHECK_FAILED;
	} else {
		err = exit_status(&k);
		if (c->line.json)
			cli_pack(c, "{s:s,s:i,s:I,s:o}", "path", c->line.arg[0], "status", err,
				 "blocks", (json_int_t)k.scrub.counters.blocks, "findings", k.list);
		else
			print_summary(&k);
	}
	offline_free(&k.o);
	scrub_free(&k.scrub);
	return err;
}
