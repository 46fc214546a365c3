/* SPDX-License-Identifier: BSD-2-Clause */
/* The sentences of a script: what each does, and what is waited for after it. */
#include <stdarg.h>
#include <string.h>

#include "base/assert.h"
#include "engine/coordinator/state/state.h"
#include "frontend.h"
#include "player.h"
#include "scrub.h"
#include "snapshots.h"

void play_wrong(struct play *p, const char *fmt, ...)
{
	char text[200];
	va_list ap;

	if (p->lenient)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	sim_fail(p->s, "'%s': %s", p->sc->line[p->line], text);
}

void play_step(struct play *p)
{
	sim_next(p->s);
	play_watch(p);
}

void play_run_for(struct play *p, uint64_t ns)
{
	uint64_t end = p->s->now + ns;

	/* nobody's event, so that the clock stops there */
	sim_at(p->s, end, EV_CLIENT, HOST_CO0, UINT32_MAX, 0, NULL);
	while (p->s->now < end)
		play_step(p);
}

static void start_as(struct play *p, const struct co_standby_config *standby)
{
	if (the_co(p)->alive)
		play_wrong(p, "it runs already");
	else
		cohost_start_on(the_co(p), standby);
}

static void start(struct play *p)
{
	start_as(p, NULL);
}

static void stand_by(struct play *p)
{
	start_as(p, &(struct co_standby_config){.rank = p->a.number});
}

static void stand_by_named(struct play *p)
{
	start_as(p, &(struct co_standby_config){.may_ask = true});
}

static void wait_for_volume(struct play *p)
{
	start_as(p, &(struct co_standby_config){.silence_ms = 5000, .only_watches = true});
}

static bool serves(struct play *p)
{
	return the_co(p)->alive && co_is_serving(the_co(p)->co);
}

static void still_waits(struct play *p)
{
	if (!the_co(p)->alive || serves(p))
		play_wrong(p, "it does not");
}

static void still_serves(struct play *p)
{
	if (!serves(p))
		play_wrong(p, "it does not");
}

/* Unlike other expectations this one also counts while a rule is off. No data shows that a standby
 * has taken a volume which it should have left alone. */
static void has_volume(struct play *p)
{
	uint32_t highest = 0;

	for (unsigned i = 0; i < p->s->opt.n; i++)
		if (p->s->host[i].disk->shard[0].state.prom > highest)
			highest = p->s->host[i].disk->shard[0].state.prom;
	if (!serves(p) || the_co(p)->co->shards[0].epoch != highest)
		sim_fail(p->s, "'%s': a standby has taken the volume", p->sc->line[p->line]);
}

static bool gone(struct play *p)
{
	return !the_co(p)->alive;
}

static void close_volume(struct play *p)
{
	if (the_co(p)->alive)
		co_close(the_co(p)->co, host_now(the_co(p)));
	play_run_for(p, 5 * MS);
	cohost_kill(the_co(p), "closed");
}

/* As if it had written so often in this epoch. */
static void skip_numbers(struct play *p)
{
	if (serves(p))
		the_co(p)->co->shards[0].writes.seq += p->a.number;
}

/* ... for weeks. */
static void skip_to_the_last(struct play *p)
{
	if (serves(p))
		the_co(p)->co->shards[0].writes.seq = XBD_SEQ_MAX - p->a.number;
}

static void skip_to_last_requests(struct play *p)
{
	if (serves(p))
		the_co(p)->co->shards[0].request_number = XBD_SEQ_MAX - p->a.number;
}

static void skip_to_last_epochs(struct play *p)
{
	if (serves(p))
		the_co(p)->co->shards[0].seen_epoch = XBD_EPOCH_MAX - p->a.number;
}

static void find(struct play *p, bool passes)
{
	for (uint32_t i = 0; i < NODES_MAX; i++)
		if (p->a.hosts[1] >> i & 1)
			co_data_path_changed(the_co(p)->co, host_now(the_co(p)),
					     cohost_node_number(the_co(p), (uint8_t)i), passes);
	host_touch(the_co(p));
}

static void find_narrow(struct play *p)
{
	find(p, false);
}

static void find_wide(struct play *p)
{
	find(p, true);
}

static void move(struct play *p)
{
	unsigned from = (unsigned)__builtin_ctz(p->a.hosts[1]);
	unsigned to = (unsigned)__builtin_ctz(p->a.hosts[2]);
	int err = co_move(the_co(p)->co, host_now(the_co(p)), 0, (uint8_t)from, (uint8_t)to,
			  (uint8_t)to);

	if (err)
		play_wrong(p, "refused: %d", err);
	p->joining = (uint8_t)(1u << to);
	p->leaving = (uint8_t)(1u << from);
	host_touch(the_co(p));
}

/* No slot is free for the new store. */
static void replace(struct play *p)
{
	uint8_t old = (uint8_t)__builtin_ctz(p->a.hosts[1]);
	uint8_t new = (uint8_t)__builtin_ctz(p->a.hosts[2]);
	int err = co_move(the_co(p)->co, host_now(the_co(p)), 0, old, old, new);

	if (err)
		play_wrong(p, "refused: %d", err);
	p->s->holder[old] = new;
	p->s->holder[new] = XBD_SLOT_NONE;
	host_touch(the_co(p));
}

static void drop_shard(struct play *p)
{
	FOR_HOSTS (p, h)
		create_undo(h);
}

static void give_up(struct play *p)
{
	p->lost = (uint8_t)p->a.hosts[0];
	p->s->rec.gen += p->lost != 0;
	FOR_HOSTS (p, h)
		cuts_note_loss(p->s, h->id);
}

static bool has_left(struct play *p)
{
	FOR_HOSTS (p, h)
		if (!h->disk->shard[0].state.retired)
			return false;
	p->joining = p->leaving = 0; /* the catalogue has heard of it, too */
	return true;
}

static void run_ms(struct play *p)
{
	play_run_for(p, p->a.number * MS);
}

static bool stores_synced(struct play *p)
{
	uint32_t newest = 0;

	for (unsigned i = 0; i < p->s->chk.nserves; i++)
		if (p->s->chk.serve[i].epoch > newest)
			newest = p->s->chk.serve[i].epoch;
	FOR_HOSTS (p, h)
		if (is_node(h->id) && h->disk &&
		    (!h->disk->shard[0].used || h->disk->shard[0].state.synced < newest))
			return false;
	return newest > 0;
}

static bool has_shard(struct play *p)
{
	FOR_HOSTS (p, h)
		if (!h->disk->shard[0].used)
			return false;
	return true;
}

static bool in_epoch(struct play *p)
{
	FOR_HOSTS (p, h)
		if (h->disk->shard[0].state.synced != p->a.number)
			return false;
	return true;
}

static bool stores_hold(struct play *p)
{
	FOR_HOSTS (p, h)
		for (uint32_t b = p->a.block; b < p->a.block + p->a.count; b++) {
			const struct mblock *m = mdisk_block(h->disk, 0, b);
			const char *what = m ? play_content(p, b, m->ver, m->crc) : "nothing";

			if (strcmp(what, p->a.name[0]) != 0)
				return false;
		}
	return true;
}

static void still_hold(struct play *p)
{
	if (!stores_hold(p))
		play_wrong(p, "it does not");
}

/*
 * X(sentence, what is done, what is waited for, text). In capitals: CO one coordinator, NODES and
 * HOSTS one or more, "all"; BLOCK one or a run (4-7); NAME of a content or a request; TYPES of
 * messages (proto/README.md), "everything".
 */
#define SENTENCES(X)                                                                               \
	X("CO open", start, serves, "starts and serves")                                           \
	X("CO start", start, NULL, "does not wait until it serves")                                \
	X("CO open by a catalogue of NUMBER blocks", play_open_shorter, serves, "an old one")      \
	X("CO open by a catalogue without NODES", play_open_without, serves, "an old one")         \
	X("CO use NODES", play_check_uses, NULL, "as a replica")                                   \
	X("CO grow to NUMBER blocks", play_grow, NULL, "the volume, while it serves")              \
	X("CO stand by with rank NUMBER", stand_by, NULL, "opens the volume when it is free")      \
	X("CO stand by and may ask", stand_by_named, NULL, "for a handover, when it has requests") \
	X("CO watch", wait_for_volume, NULL, "as export --wait does")                              \
	X("CO find the volume free", play_finds_volume_free, NULL, "while it watches")             \
	X("CO find the volume in use", play_finds_volume_in_use, NULL, "while it watches")         \
	X("CO get a new client", play_change_client, NULL, "the old one leaves without replies")   \
	X("CO park its clients", play_park, NULL, "and a new process adopts them")                 \
	X("CO lose its clients", play_disconnect, NULL, "which have no requests")                  \
	X("CO get a second client", play_add_client, NULL, "which sends the next requests")        \
	X("CO get a path of NAME", play_add_path, NULL, "a client, which sends requests there")    \
	X("paths to CO are abandoned", play_abandon_paths, NULL, "without a word to it")           \
	X("CO get the late write NAME to BLOCK", play_deliver_late_write, NULL, "on its 1st path") \
	X("CO has NUMBER active paths", play_await_paths, NULL, "at last, whatever rule is off")   \
	X("CO is told to take over", play_summon, serves, "as by volume handover")                 \
	X("CO begin to reload", play_begin_reload, NULL, "its metadata, and only watches")         \
	X("CO has reloaded", play_end_reload, NULL, "its metadata")                                \
	X("CO has not written", play_has_not_written, NULL, "whatever rule is off")                \
	X("CO want the volume if unused", play_want_unused, NULL, "as map --wait does")            \
	X("CO map a device", play_map, NULL, "which outlives its process")                         \
	X("CO map a shared device", play_map_shared, NULL, "for the target of a migration")        \
	X("device of CO resume", play_device_resumes, NULL, "by now")                              \
	X("device of CO is stale", play_device_is_stale, NULL, "and was removed")                  \
	X("CO has the volume", has_volume, NULL, "no standby has taken it")                        \
	X("CO serve", NULL, serves, "at last")                                                     \
	X("CO still wait", still_waits, NULL, "has not opened the volume")                         \
	X("CO still serve", still_serves, NULL, "is not fenced")                                   \
	X("CO is fenced", NULL, gone, "has learned that it is not the owner any more")             \
	X("CO close", close_volume, NULL, "gives the volume up")                                   \
	X("CO skip NUMBER versions", skip_numbers, NULL, "as if it had written so often")          \
	X("CO is left with NUMBER versions", skip_to_the_last, NULL, "in its epoch")               \
	X("CO is left with NUMBER request numbers", skip_to_last_requests, NULL, "in its epoch")   \
	X("CO is left with NUMBER epochs", skip_to_last_epochs, NULL, "for its next openings")     \
	X("HOSTS crash", play_crash, NULL, "what is not durable is lost")                          \
	X("power of NODES fail", play_power_fails, NULL, "any unflushed part survives")            \
	X("volume has NUMBER blocks", play_volume_size, NULL, "for coordinators that start now")   \
	X("HOSTS fall asleep", play_fall_asleep, NULL, "events wait")                              \
	X("HOSTS stall", play_stall, NULL, "the same, just after it has read its clock")           \
	X("HOSTS use leases of NUMBER ms", play_set_lease, NULL, "from the next start on")         \
	X("HOSTS wake", play_wake, NULL, "... and come now")                                       \
	X("NODES stop", play_stop, NULL, "a clean shutdown; boot them")                            \
	X("NODES stop waiting", play_stop_waiting, NULL, "as the operator requests")               \
	X("NODES boot", play_boot, NULL, "after a crash")                                          \
	X("NODES lose its disk", play_lose_disk, NULL, "and get a blank one; boot them")           \
	X("NODES forget the deleted volume", play_forget_volume, NULL, "to make room for others")  \
	X("number goes to another volume on NODES", play_number_again, has_shard,                  \
	  "after the first was deleted")                                                           \
	X("NODES join the cluster", play_new_node, NULL, "the next one, with a blank disk")        \
	X("CO move NODES to NODES", move, NULL, "a replica, to another node")                      \
	X("CO drop the replica of NODES", NULL, play_drops_replica, "until it has left")           \
	X("metadata get the witness", play_add_witness, NULL, "with n=3, witness=1, move_ms=1")    \
	X("metadata get a third replica", play_add_third, NULL, "likewise")                        \
	X("change is requested", play_request_change, NULL, "from the owner, once")                \
	X("change is done", play_finish_change, NULL, "it is requested until then")                \
	X("NODES leave the shard", NULL, has_left, "its data is dropped")                          \
	X("CO replace NODES by NODES", replace, NULL, "at once, as no slot is free")               \
	X("NODES drop the shard", drop_shard, has_left, "as an administrator tells it")            \
	X("disk of NODES is given up", give_up, NULL, "for coordinators that start now")           \
	X("no disk is given up", give_up, NULL, "for coordinators that start now")                 \
	X("disk of NODES is copied", play_copy_disk, NULL, "to be put in again later")             \
	X("NODES get its old disk back", play_old_disk, NULL, "a lost or a copied one; boot them") \
	X("NODES lose metadata", play_lose_metadata, NULL, "with its last start; boot them")       \
	X("NODES get a new uuid", play_new_uuid, NULL, "as after a loss of metadata; boot them")   \
	X("NODES get a new alias", play_new_alias, NULL, "likewise, for this shard only")          \
	X("disk of NODES fail", play_disk_fails, NULL, "until it boots again")                     \
	X("disk of NODES take NUMBER ms", play_disk_takes, NULL, "for an operation, on average")   \
	X("disk of NODES take at least NUMBER ms", play_disk_takes_at_least, NULL, "for each")     \
	X("BLOCK rot on NODES", play_rot, NULL, "the disk does not know")                          \
	X("BLOCK revert on NODES", play_revert, NULL, "silently, to the copied disk or nothing")   \
	X("BLOCK is torn on NODES", play_tear, NULL, "likewise, but the store notes it")           \
	X("BLOCK is forged on NODES", play_forge, NULL, "other data with a valid checksum")        \
	X("BLOCK may be lost", play_expect_loss, NULL, "its last complete write")                  \
	X("NODES scrub", play_scrub, NULL, "and request a comparison")                             \
	X("CO report the loss of BLOCK", play_check_loss, NULL, "in its status")                   \
	X("CO is idle", play_check_idle, NULL, "it holds no leases")                               \
	X("book block NUMBER rot on NODES", play_rot_book, NULL, "1 is the head, 64 a snapshot")   \
	X("book block NUMBER recover on NODES", play_recover_book, NULL, "readable again")         \
	X("CO write NAME to BLOCK", play_write, play_answered, "and it is complete")               \
	X("CO begin to write NAME to BLOCK", play_write, NULL, "does not wait for the outcome")    \
	X("CO begin to write NAME to half NUMBER of BLOCK", play_write_half, NULL, "1 or 2")       \
	X("CO zero BLOCK as NAME", play_zero, play_answered, "and it is complete")                 \
	X("CO begin to zero BLOCK as NAME", play_zero, NULL, "does not wait")                      \
	X("CO trim BLOCK as NAME", play_trim, play_answered, "and it is complete")                 \
	X("CO begin to trim BLOCK as NAME", play_trim, NULL, "does not wait")                      \
	X("CO begin to trim BLOCK blindly as NAME", play_trim_blindly, NULL,                       \
	  "whatever is under way there: do not read zeroes then")                                  \
	X("CO read NAME at BLOCK", play_read, NULL, "this content and no other")                   \
	X("CO begin to read BLOCK as NAME", play_read_later, NULL, "the request has this name")    \
	X("NAME is complete", NULL, play_named_answered, "the request")                            \
	X("NAME return NAME", play_check_content, NULL, "the read, which is complete")             \
	X("NAME fail", play_check_failed, NULL, "the request, which was answered")                 \
	X("NAME still wait", play_check_waits, NULL, "the request has no answer")                  \
	X("CO take snapshot NAME", play_take, play_snapshot_exists, "and it exists")               \
	X("CO begin to take snapshot NAME", play_take, NULL, "does not wait")                      \
	X("snapshot NAME does not exist", play_check_no_snapshot, NULL, "in any book so far")      \
	X("CO delete snapshot NAME", play_delete, play_commands_end, "and it is gone")             \
	X("CO roll back to NAME", play_roll_back, play_commands_end, "a snapshot that was read")   \
	X("CO begin to roll back to NAME", play_roll_back, NULL, "does not wait")                  \
	X("snapshot NAME hold NAME at BLOCK", play_view, play_view_has_content, "R reads it")      \
	X("R begin to read snapshot NAME", play_view, NULL, "does not wait")                       \
	X("NODES is whole for NAME", NULL, play_are_whole, "at last")                              \
	X("NODES is not whole for NAME", play_check_not_whole, NULL, "now")                        \
	X("CO report NUMBER lost snapshots", NULL, play_reports_lost, "at last")                   \
	X("hold TYPES from HOSTS to HOSTS", play_hold, NULL, "until they are released")            \
	X("TYPES from HOSTS to HOSTS is held", NULL, play_some_held, "one at least")               \
	X("pass TYPES from HOSTS to HOSTS", play_pass, NULL, "later ones; held ones stay")         \
	X("damage NUMBER TYPES from HOSTS to HOSTS", play_damage, NULL, "their data")              \
	X("drop TYPES from HOSTS to HOSTS", play_drop, NULL, "they are lost")                      \
	X("drop NUMBER TYPES from HOSTS to HOSTS", play_drop_some, NULL, "only so many")           \
	X("release TYPES from HOSTS to HOSTS", play_release, NULL, "held ones go on, others pass") \
	X("release NUMBER TYPES from HOSTS to HOSTS", play_release_some, NULL, "only so many")     \
	X("forget TYPES from HOSTS to HOSTS", play_forget, NULL, "held ones are lost")             \
	X("cut HOSTS from HOSTS", play_cut, NULL, "in both directions")                            \
	X("NODES take the address of NODES", play_swap, NULL, "which gets its own")                \
	X("all learn the addresses", play_learn, NULL, "that the nodes have now")                  \
	X("heal", play_heal, NULL, "all cuts")                                                     \
	X("CO find NODES narrow", find_narrow, NULL, "no data gets through, says its host")        \
	X("CO find NODES wide", find_wide, NULL, "... or does again")                              \
	X("small packets", play_small_packets, NULL, "of 1 KiB of data")                           \
	X("run NUMBER ms", run_ms, NULL, "time passes")                                            \
	X("NODES is synced", NULL, stores_synced, "in the newest epoch that serves")               \
	X("NODES is synced in epoch NUMBER", NULL, in_epoch, "though it may serve no more")        \
	X("NODES get the shard", NULL, has_shard, "a blank disk got it")                           \
	X("NODES hold NAME at BLOCK", NULL, stores_hold, "at last; also: zeroes, nothing")         \
	X("NODES still hold NAME at BLOCK", still_hold, NULL, "now")

static const struct {
	const char *pattern;
	void (*act)(struct play *p);
	bool (*until)(struct play *p);
	const char *text;
} sentences[] = {
#define X(pattern, act, until, text) {pattern, act, until, text},
	SENTENCES(X)
#undef X
};

#define NSENTENCES (sizeof(sentences) / sizeof(sentences[0]))

void play_help(FILE *f)
{
	for (unsigned i = 0; i < NSENTENCES; i++)
		fprintf(f, "  %-42s %s\n", sentences[i].pattern, sentences[i].text);
}

static void wait_until(struct play *p, bool (*until)(struct play *p))
{
	uint64_t end = p->s->now + PLAY_PATIENCE;

	while (!until(p) && p->s->now < end)
		play_step(p);
	play_run_for(p, 1); /* all that happens at this moment, in whatever order */
	if (!until(p))
		play_wrong(p, "not within %llu ms", PLAY_PATIENCE / MS);
}

void play_read(struct play *p)
{
	play_read_later(p);
	wait_until(p, play_answered);
	play_check_content(p);
}

static void say(struct play *p, const char *line)
{
	for (unsigned i = 0; i < NSENTENCES; i++) {
		if (!script_match(sentences[i].pattern, line, &p->a))
			continue;
		if (sentences[i].act)
			sentences[i].act(p);
		if (sentences[i].until)
			wait_until(p, sentences[i].until);
		play_watch(p);
		return;
	}
	sim_fail(p->s, "'%s': no such sentence", line);
}

/* Late packets still come. */
static void release_all(struct play *p)
{
	p->a = (struct play_args){.hosts = {HOSTS_ALL, HOSTS_ALL}, .types = UINT64_MAX};
	p->nfates = 0;
	play_release(p);
	play_wake(p);
}

static void run_script(struct sim *s)
{
	struct play *p = s->play;
	const struct script *sc = p->sc;

	for (unsigned a = 0; a < HOSTS_MAX; a++)
		for (unsigned b = 0; b < HOSTS_MAX; b++)
			s->frag_len[a][b] = XBD_FRAG_MAX;
	sim_create(s);
	play_watch(p);
	p->neffects = 0;
	for (p->line = 0; p->line < sc->nlines; p->line++) {
		const char *line = sc->line[p->line];

		if (*line == '\t')
			continue;
		fprintf(p->out, "%s\n", line);
		if (!script_is_sentence(line))
			continue;
		say(p, line);
		play_effects_out(p);
	}
	p->over = true;
	release_all(p);
	sim_liveness(s);
}

bool play_script(struct play *p, struct script *sc)
{
	struct sim *s = p->s;
	bool ok;

	p->sc = sc;
	s->play = p;
	s->seed = 1;
	ok = sim_run_by(s, &sc->opt, run_script);
	s->play = NULL;
	return ok;
}
