/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * recover and readdress. A recovery prepares the new cluster beside the host's present state: see
 * solo.h. It takes effect with one write, that of the local roster. Until then a failure or a kill
 * leaves the host as it was; afterwards the agent does the rest if this process does not.
 */
#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "base/guard.h"
#include "ops/members/apply.h"
#include "ops/members/members.h"
#include "ops/members/record.h"
#include "ops/members/solo.h"
#include "ops/members/voters.h"
#include "ops/node/node.h"

#define WHY(s) (s)->cl.why, sizeof((s)->cl.why)

static int check_address(struct site *s, const struct host_move *move)
{
	const char *address = move->address ?: get_text(s->self, "address");

	if (!GUARD(HOST_HAS_ADDRESS, !site_has_address(address)))
		return 0;
	if (move->address)
		return site_fail(s, -EINVAL, "--listen: this host does not have the address %s",
				 address);
	return site_fail(s, -EINVAL,
			 "this host no longer has its address %s: restore it, or run \"xbd cluster "
			 "readdress --listen NEW-ADDRESS\"",
			 address);
}

static int apply_move(struct site *s, json_t *roster, void *arg)
{
	json_t *self = roster_find(roster, "key", get_text(s->self, "key")), *new;
	const struct host_move *move = arg;
	const char *old;
	int err = move->address ? record_move(roster, self, move->address, WHY(s)) : 0;

	json_object_foreach(move->others, old, new)
	{
		host_add_move(self, old, json_string_value(new));
	}
	return err ?: !json_equal(roster, s->roster);
}

/*
 * An older release has left its recovery unfinished. Its roster outranks all others, and lacks
 * their seats. If another host responds, that host's roster replaces it.
 */
static int drop_unfinished(struct site *s)
{
	json_auto_t *roster = json_deep_copy(s->roster);
	int lock, err;

	json_object_del(roster, "unfinished");
	json_object_del(roster, "start");
	SET_FIELDS(roster, "{s:I}", "version", get_number(roster, "version") - ROSTER_ERA);
	FOR_HOSTS (h, s->roster) {
		json_auto_t *reply =
			h == s->self ? NULL : site_ask_address(s, get_text(h, "address"));
		json_t *theirs = json_object_get(reply, "roster");

		if (roster_is_valid(theirs) &&
		    get_number(theirs, "version") >= get_number(roster, "version")) {
			json_decref(roster);
			roster = json_incref(theirs);
		}
	}
	lock = site_lock(s);
	if (lock < 0)
		return lock;
	err = site_replace_roster(s, roster);
	close(lock);
	return err;
}

static int load_member(struct site *s)
{
	int err = site_load(s);

	if (!err && s->self && !strcmp(get_text(s->roster, "unfinished"), "recover"))
		err = drop_unfinished(s);
	return err ?: site_load_member(s);
}

/* A majority that only this host cannot reach would continue by itself. */
static int check_lost(struct site *s)
{
	json_auto_t *replies = site_ask_agents(s, NULL, NULL);
	int err = site_adopt_newest(s, replies) ?: site_load_member(s) ?: apply_files(s);

	if (err)
		return err;
	err = site_refresh(s);
	if (GUARD(RECOVERY_NEEDS_LOSS, !err))
		return site_fail(s, -ERR_UNSAFE,
				 "etcd has a majority: there is nothing to recover");
	if (err && err != META_EUNREACHABLE)
		return err == -ERR_METADATA_OUTDATED ? 0 : err;
	return GUARD(RECOVERY_SPARES_VOTERS, voters_check_lost(s, replies));
}

/* Of two recoveries from the same roster, the later one outranks the other. */
static json_int_t choose_version(const struct site *s)
{
	json_int_t rank = 0;

	FOR_HOSTS (h, s->roster)
		rank += strcmp(get_text(h, "key"), get_text(s->self, "key")) < 0;
	if (!GUARD(RECOVERIES_DIFFER, true))
		return get_number(s->roster, "version") + ROSTER_ERA;
	return get_number(s->roster, "version") + ROSTER_ERA + time(NULL) * ROSTER_HOSTS_MAX + rank;
}

/* *from: the seat whose data is used, or "" for the backup. */
static int describe_cluster(struct site *s, json_t *roster, bool from_backup,
			    char from[XBD_NAME_MAX + 1])
{
	json_t *self = roster_find(roster, "key", get_text(s->self, "key"));
	json_auto_t *log = json_sprintf(SITE_ETCD_DIR "/%s/member/wal", get_text(self, "seat"));
	bool has_data =
		!from_backup && get_flag(self, "voter") && !access(json_string_value(log), F_OK);

	if (!get_flag(self, "can_vote"))
		return site_fail(s, -ENOENT,
				 "this host has no etcd: run the command on another one");
	if (!has_data && access(SITE_BACKUP, R_OK))
		return site_fail(s, -ENOENT,
				 "this host has neither usable data of etcd nor " SITE_BACKUP);
	snprintf(from, XBD_NAME_MAX + 1, "%s", has_data ? get_text(self, "seat") : "");
	FOR_HOSTS (h, roster)
		host_clear_seat(h);
	json_object_del(self, "leaving");
	SET_FIELDS(roster, "{s:I, s:s}", "version", choose_version(s), "turn", "");
	return site_name_seat(s, self);
}

static int prepare_cluster(struct site *s, json_t *roster, const char *from)
{
	json_t *self = roster_find(roster, "key", get_text(s->self, "key"));
	struct meta_count count;
	struct failure first;
	struct solo etcd;
	int err = solo_start(s, &etcd, self, *from ? from : NULL);

	if (!err && !*from)
		err = site_connect(s) ?: backup_restore(&s->cl, SITE_BACKUP, false, &count);
	SET_FIELDS(self, "{s:o, s:b}", "etcd", json_sprintf("%" PRIx64, etcd.member), "voter",
		   true);
	err = err ?: site_store(s, roster, get_number(roster, "version"));
	first = cluster_save_failure(&s->cl, err);
	err = solo_stop(s, &etcd);
	return first.err ? cluster_restore_failure(&s->cl, &first) : err;
}

/* version: of the roster from which the new one was made. */
static int take_effect(struct site *s, json_t *roster, json_int_t version)
{
	int lock = site_lock(s), err = lock < 0 ? lock : site_load(s);

	if (!err && GUARD(RECOVERY_SAME_ROSTER, get_number(s->roster, "version") != version))
		err = site_fail(s, -XBD_ESTALE,
				"another host has changed or recovered the cluster meanwhile: see "
				"\"xbd cluster list\"");
	err = err ?: solo_install(s, roster_find(roster, "key", get_text(s->self, "key")));
	err = err ?: site_replace_roster(s, roster);
	if (lock >= 0)
		close(lock);
	return err;
}

/* The majority may return while the copy is prepared, so it is looked for twice. */
int members_recover(struct site *s, const struct host_move *move, bool *from_backup)
{
	char from[XBD_NAME_MAX + 1] = "";
	json_auto_t *roster = NULL;
	json_int_t version;
	int err = load_member(s) ?: check_address(s, move) ?: check_lost(s);

	if (err)
		return err;
	roster = json_deep_copy(s->roster);
	version = get_number(roster, "version");
	err = apply_move(s, roster, (void *)move);
	if (err < 0 || (err = describe_cluster(s, roster, *from_backup, from)))
		return err;
	*from_backup = !*from;
	err = prepare_cluster(s, roster, from) ?: GUARD(RECOVERY_LOOKS_AGAIN, check_lost(s));
	err = err ?: take_effect(s, roster, version);
	solo_discard();
	site_disconnect(s);
	return err ?: apply_files(s) ?: apply_etcd(s);
}

/* --- a new address --- */

static int learn_roster(struct site *s, const char *peer)
{
	json_auto_t *replies = site_ask_agents(s, NULL, NULL);
	const char *old = get_text(s->self, "address");
	json_t *reply;

	if (json_object_get(replies, get_text(s->self, "name")) &&
	    GUARD(MOVER_IS_NO_CLONE, !site_has_address(old)))
		return site_fail(s, -XBD_EEXISTS,
				 "host %s is running at %s, so this machine is a clone of it: see "
				 "\"Starting over\" in xbd(7)",
				 get_text(s->self, "name"), old);
	reply = peer ? site_ask_address(s, peer) : NULL;
	if (peer && !reply)
		return site_fail(s, META_EUNREACHABLE,
				 "--peer: no other host of this cluster responds at %s: give that "
				 "host its address first",
				 peer);
	if (reply)
		json_object_set_new(replies, "", reply);
	return site_adopt_newest(s, replies) ?: site_load_member(s) ?: apply_files(s);
}

static bool is_only_voter(const struct site *s)
{
	FOR_HOSTS (h, s->roster)
		if (get_flag(h, "voter") != (h == s->self))
			return false;
	return true;
}

static int explain_no_majority(struct site *s, int err, const struct host_move *move,
			       const char *peer)
{
	if (peer)
		return site_fail(s, err,
				 "%s; if several hosts were recovered, repeat this command "
				 "on the others, with --peer %s",
				 s->cl.why, move->address);
	return site_fail(s, err,
			 "no majority of the voters responds: add --peer with the new address of a "
			 "host that "
			 "has one already, or with this host's if it is the first");
}

int members_readdress(struct site *s, const struct host_move *move, const char *peer,
		      bool *has_recovered)
{
	bool is_first = peer && !strcmp(peer, move->address), from_backup = false;
	int err = load_member(s) ?: check_address(s, move);

	err = err ?: learn_roster(s, is_first ? NULL : peer);
	*has_recovered = false;
	if (err)
		return err;
	err = site_refresh(s);
	if (err == META_EUNREACHABLE && (is_first || (!peer && is_only_voter(s)))) {
		*has_recovered = true;
		return members_recover(s, move, &from_backup);
	}
	if (err == META_EUNREACHABLE || (err == -ERR_METADATA_OUTDATED && peer))
		return explain_no_majority(s, err, move, peer);
	if (!err && !s->self)
		err = site_load_member(s);
	if (!err && strcmp(get_text(s->self, "address"), move->address))
		err = GUARD(MOVE_SPARES_ETCD, voters_check_restart(s));
	err = err ?: site_edit(s, apply_move, (void *)move);
	site_disconnect(s);
	return err ?: apply_files(s) ?: apply_etcd(s);
}
