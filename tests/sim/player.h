/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Inside the player. A script is a text of
 *
 *   # remarks
 *   set OPTION=VALUE             an option of the simulator (sim --help)
 *   rule NAME...: WORDS          without this rule of core/rules.h (several: without all of them)
 *                                the script must end in a violation reported with these words
 *   sentences                    see the table in play.c, or `sim --play --help`
 *	what they caused             indented: written by --update, compared without it
 *
 * Stores are called r1 to r5 and w (the witness), coordinators A to F, the reader of snapshots R.
 */
#ifndef SIM_PLAYER_H
#define SIM_PLAYER_H

#include "play.h"

#define PLAY_LINES    400u
#define PLAY_WORDS    24u
#define PLAY_REQS     32u
#define PLAY_HELD     8192u
#define PLAY_FATES    64u
#define PLAY_KEPT     4096u
#define PLAY_EFFECTS  64u /* per sentence */
#define PLAY_BLOCKS   128u
#define PLAY_PATIENCE (20000 * MS)

#define HOSTS_NODES ((1u << NODES_MAX) - 1)
#define HOSTS_ALL   ((1u << HOSTS_MAX) - 1)

/* What a sentence says. */
struct play_args {
	uint32_t hosts[3]; /* masks, in the order they appear */
	uint32_t block, count;
	uint32_t number;
	uint64_t types; /* of messages: a bit each */
	char name[2][16];
	unsigned nhosts, nnames;
};

/* A request of a client. */
struct play_req {
	struct co_req r;
	struct play *play;
	struct host *host;
	struct cwrite *w; /* NULL: a read */
	uint64_t inv, since;
	uint32_t block, count, from, to; /* cells of the first and the last block */
	bool zero, busy, done, lost;
	char name[16];
	uint8_t *mem;
};

struct play_fate_rule {
	enum play_fate fate;
	uint64_t types;
	uint32_t from, to;
	uint32_t left; /* so many more packets */
};

struct play_held {
	struct packet *p;
	uint8_t type, from, to;
};

/* One line of the trace: who, and what happened to them. */
struct play_effect {
	uint64_t at;
	uint32_t hosts;
	uint32_t block, count; /* what the text is at; count 0: nowhere */
	char text[100];
};

/* What a store was last seen to have. */
struct play_seen {
	struct xbd_uuid uuid;
	bool used;
	uint32_t prom, synced, bal;
	uint64_t ver[PLAY_BLOCKS];
};

struct script {
	const char *path;
	char *text;
	unsigned nlines;
	char *line[PLAY_LINES];
	char rules[96], words[96]; /* "" = none */
	struct options opt;
};

struct play {
	struct sim *s;
	struct script *sc;
	FILE *out;
	bool lenient; /* a rule is off: what the script expects does not count */
	bool over;
	unsigned line;
	struct play_args a;
	struct play_req req[PLAY_REQS];
	unsigned nreqs;
	struct play_fate_rule fate[PLAY_FATES];
	unsigned nfates;
	struct play_held held[PLAY_HELD];
	unsigned nheld;
	uint64_t power_cuts;
	uint8_t joining, leaving;     /* replica slots, while one moves */
	uint8_t lost;		      /* replica slots whose disks were given up */
	struct event kept[PLAY_KEPT]; /* for hosts that sleep */
	unsigned nkept;
	struct play_effect effect[PLAY_EFFECTS];
	unsigned neffects;
	struct play_seen seen[NODES_MAX];
	struct mdisk *old[NODES_MAX];
};

/* Those that the sentence names first. */
#define FOR_HOSTS(p, h)                                                                            \
	for (struct host *h = (p)->s->host; h < (p)->s->host + HOSTS_MAX; h++)                     \
		if ((p)->a.hosts[0] >> h->id & 1)

/* play_script.c */
/* False: says on stderr what is wrong. */
bool script_load(struct script *sc, const char *path);
void script_free(struct script *sc);
/* Is this line a sentence? Not a remark, a setting, or indented. */
bool script_is_sentence(const char *line);
/* Does the line say what the pattern says? Words in capitals stand for things. */
bool script_match(const char *pattern, const char *line, struct play_args *a);

/* play.c */
/* Plays it; the text with new effects goes to p->out. False: p->s->why says what went wrong. */
bool play_script(struct play *p, struct script *sc);
void play_help(FILE *f);
/* One event of the simulator. */
void play_step(struct play *p);
void play_run_for(struct play *p, uint64_t ns);
/* The script is not kept. */
void play_wrong(struct play *p, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* play_hosts.c */
void play_fall_asleep(struct play *p);
void play_stall(struct play *p);
void play_set_lease(struct play *p);
void play_wake(struct play *p);
void play_crash(struct play *p);
void play_stop(struct play *p);
void play_stop_waiting(struct play *p);
void play_power_fails(struct play *p);
void play_volume_size(struct play *p);
void play_boot(struct play *p);
void play_new_node(struct play *p);
void play_lose_disk(struct play *p);
void play_forget_volume(struct play *p);
void play_number_again(struct play *p);
void play_copy_disk(struct play *p);
void play_lose_metadata(struct play *p);
void play_new_uuid(struct play *p);
void play_new_alias(struct play *p);
void play_old_disk(struct play *p);
void play_disk_fails(struct play *p);
void play_disk_takes(struct play *p);
void play_disk_takes_at_least(struct play *p);
void play_rot(struct play *p);

/* play_client.c */
void play_write(struct play *p);
void play_write_half(struct play *p);
void play_zero(struct play *p);
void play_trim(struct play *p);
void play_trim_blindly(struct play *p);
void play_read(struct play *p);
void play_read_later(struct play *p);
/* The newest request; the one that is named. */
bool play_answered(struct play *p);
bool play_named_answered(struct play *p);
void play_check_content(struct play *p);
void play_check_failed(struct play *p);
void play_check_waits(struct play *p);
/* Name of the content that has this checksum as version `ver` of a block. */
const char *play_content(struct play *p, uint32_t block, uint64_t ver, uint32_t crc);
/* The same for a block that was read. */
const char *play_content_read(const struct play *p, uint32_t block, const uint8_t *data);

/* play_snapshots.c */
void play_rot_book(struct play *p);
void play_recover_book(struct play *p);
void play_take(struct play *p);
void play_delete(struct play *p);
void play_roll_back(struct play *p);
bool play_commands_end(struct play *p);
bool play_snapshot_exists(struct play *p);
void play_check_no_snapshot(struct play *p);
void play_view(struct play *p);
bool play_view_has_content(struct play *p);
bool play_are_whole(struct play *p);
void play_check_not_whole(struct play *p);
bool play_reports_lost(struct play *p);

/* play_net.c */
void play_hold(struct play *p);
void play_pass(struct play *p);
void play_damage(struct play *p);
void play_drop(struct play *p);
void play_drop_some(struct play *p);
bool play_some_held(struct play *p);
void play_release(struct play *p);
void play_release_some(struct play *p);
void play_forget(struct play *p);
void play_cut(struct play *p);
void play_heal(struct play *p);
void play_swap(struct play *p);
void play_learn(struct play *p);
void play_small_packets(struct play *p);

/* play_watch.c */
void play_effect(struct play *p, uint32_t hosts, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* Blocks that a host got one after the other are told as one run. */
void play_block_effect(struct play *p, uint32_t host, const char *what, uint32_t block,
		       uint32_t count);
/* What has changed on the disks since the last call. */
void play_watch(struct play *p);
void play_effects_out(struct play *p);

/* play_catalogue.c */
void play_open_shorter(struct play *p);
void play_open_without(struct play *p);
void play_check_uses(struct play *p);
void play_grow(struct play *p);
bool play_drops_replica(struct play *p);
void play_add_witness(struct play *p);
void play_add_third(struct play *p);
void play_request_change(struct play *p);
void play_finish_change(struct play *p);

/* The coordinator that the sentence begins with. */
/* play_standby.c */
void play_map(struct play *p);
void play_map_shared(struct play *p);
void play_device_resumes(struct play *p);
void play_device_is_stale(struct play *p);
void play_want_unused(struct play *p);
void play_change_client(struct play *p);
void play_add_client(struct play *p);
void play_summon(struct play *p);
void play_begin_reload(struct play *p);
void play_end_reload(struct play *p);
void play_has_not_written(struct play *p);
void play_finds_volume_free(struct play *p);
void play_finds_volume_in_use(struct play *p);
void play_park(struct play *p);
void play_disconnect(struct play *p);

/* play_multipath.c */
void play_add_path(struct play *p);
void play_abandon_paths(struct play *p);
void play_deliver_late_write(struct play *p);
void play_await_paths(struct play *p);

static inline struct host *the_co(struct play *p)
{
	return &p->s->host[__builtin_ctz(p->a.hosts[0])];
}

#endif
