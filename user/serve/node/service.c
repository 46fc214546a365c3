/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Puts the store into service, at the start and after an error. An error is treated as a crash: the
 * disk is halted, and the store and the replica are dropped with all that they have cached. The
 * network and the control socket stay. engine/health/reopen.h decides when to try again.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/error.h"
#include "engine/health/finding.h"
#include "sys/config/memory.h"
#include "sys/io/file.h"
#include "sys/io/log.h"
#include "serve/node/machine.h"
#include "serve/node/private.h"

#define AREAS	      16u
#define WITNESS_DATA  (1u << 20) /* a witness is sent no data */
#define READ_RETRY_NS (3 * NS_S) /* before an opening takes a sector for lost */
#define LABEL_NS      (5 * NS_S) /* timeout for the labels of a device */
#define SEARCH_AFTER  5u	 /* errors, before a device that still exists is passed over */
#define STOP_NS	      (2 * NS_S) /* timeout for the requests of a halted disk, at shutdown */

#define FAILURE_PATH_MAX (CONF_PATH_MAX + XBD_NAME_MAX + 16)

static int fail(struct node_daemon *d, int err, const char *path, const char *why)
{
	return text_why(d->why, sizeof(d->why), err, "%s: %s", path,
			*why ? why : xbd_strerror(err));
}

/* A loop that has failed ends the daemon. until: 0 for the first turn, which starts the work. */
static void run_loop(struct node_daemon *d, uint64_t until)
{
	int err;

	if (node_opening_needs_net(d)) {
		d->net_tried = true;
		(void)node_start_net(d, true); /* it is tried again once the store is open */
	}
	err = d->serves ? node_turn(&d->daemon, until) : node_turn_opening(d, until);
	if (!err)
		return;
	log_failed(err, "event loop", NULL);
	daemon_stop(&d->daemon);
	if (d->disk)
		io_disk_halt(d->disk, err);
}

static void note_store_end(void *ctx, int err)
{
	struct node_daemon *d = ctx;

	d->store_err = err;
}

/* Opens or closes the store. */
static int run_store(struct node_daemon *d, const char *path,
		     void (*call)(struct store *st, void (*done)(void *ctx, int err), void *ctx))
{
	d->store_err = STORE_RUNS;
	d->opening_said_ns = 0;
	call(d->store, note_store_end, d);
	for (uint64_t until = 0; d->store_err == STORE_RUNS; until = UINT64_MAX) {
		run_loop(d, until);
		if (d->daemon.stopping && d->reopen.errors)
			io_disk_halt(d->disk, -EINTR);
		if (io_disk_halt_error(d->disk))
			return d->store_err = fail(d, io_disk_halt_error(d->disk), path, "");
	}
	return d->store_err ? fail(d, d->store_err, path, store_error_text(d->store)) : 0;
}

/* A write in flight must not land after the next opening. False: the daemon stops first. */
static bool drain_disk(struct node_daemon *d)
{
	uint64_t end = node_now(d) + STOP_NS;

	io_disk_halt(d->disk, -ECANCELED);
	for (uint64_t until = 0; !io_disk_is_idle(d->disk); until = UINT64_MAX) {
		loop_update_clock(&d->daemon.loop);
		if (d->daemon.stopping && node_now(d) >= end)
			return false;
		reopen_note_stall(&d->reopen, node_now(d));
		run_loop(d, until);
	}
	return true;
}

static void drop_store(struct node_daemon *d)
{
	d->serves = d->store_open = d->hung = false;
	node_withdraw_reads(d);
	if (!d->disk || !drain_disk(d))
		return;
	d->closed = node_count(d);
	replica_free(d->replica);
	node_free_store(d);
	background_free(&d->background);
	io_disk_close(d->disk);
	memset(&d->background, 0, sizeof(d->background));
	d->replica = NULL;
	d->disk = NULL;
}

static int open_disk(struct node_daemon *d, const char *path)
{
	const char *why = "";
	int err = io_disk_open(&d->disk, &d->daemon.loop, path, &why);

	return err ? text_why(d->why, sizeof(d->why), err, "%s", why) : 0;
}

static int create_store(struct node_daemon *d, const char *path)
{
	node_free_store(d);
	d->store = store_new(io_disk_get(d->disk));
	if (!d->store)
		return fail(d, -ENOMEM, path, "");
	store_set_table_cache(d->store, conf_table_cache(d->conf, ""), 0);
	io_disk_check_reads(d->disk, READ_RETRY_NS);
	return 0;
}

static int open_store(struct node_daemon *d, const char *path)
{
	int cause = d->last.info.fail_error, err = create_store(d, path);
	uint64_t began = node_now(d);

	if (err)
		return err;
	if (store_error_needs_check(cause))
		store_check_tables(d->store);
	node_share_tables(d, path);
	err = run_store(d, path, store_open);
	if (err) {
		node_log_findings(d); /* the next attempt may find them repaired */
		return err;
	}
	io_disk_check_reads(d->disk, 0);
	d->store_open = true;
	err = node_store_opened(d, node_now(d) - began);
	return err ? fail(d, err, path, "") : 0;
}

int node_start_replica(struct node_daemon *d)
{
	const struct conf_node *n = &d->conf->node;
	struct replica_config cfg = {
		.store = d->store,
		.disk = io_disk_watch(d->disk),
		.lease_ms = n->lease_ms,
		.ops_max = n->ops_max,
		.data_bytes = n->witness ? WITNESS_DATA : n->data_memory,
		.witness = n->witness,
	};
	struct iovec areas[AREAS];
	struct store_info info;
	int err = xbd_random(&cfg.start_id, sizeof(cfg.start_id));

	if (!err)
		err = xbd_random(&cfg.secret, sizeof(cfg.secret));
	if (err)
		return log_failed(err, "random number generator", NULL);
	store_info(d->store, &info);
	cfg.blocks = info.slots;
	snprintf(cfg.name, sizeof(cfg.name), "%s", n->name);
	cfg.machine = machine_number(MACHINE_ID_FILE);
	loop_update_clock(
		&d->daemon.loop); /* leases of the last start are waited for from now on */
	d->replica = replica_new(&cfg, &node_replica_ops, d, node_now(d));
	if (!d->replica)
		return log_failed(-ENOMEM, "operations (ops_max, data_memory)", NULL);
	/* Works as well without, a little slower. */
	(void)io_disk_register(d->disk, areas, replica_list_buffers(d->replica, areas, AREAS));
	d->replica_deadline_ns = 0;
	d->serves = true;
	node_offer_reads(d);
	net_set_opening(d->net, false);
	return 0;
}

/* False: the daemon has to stop. */
static bool await_retry(struct node_daemon *d)
{
	drop_store(d);
	while (!d->daemon.stopping && node_now(d) < d->reopen.retry_at)
		run_loop(d, d->reopen.retry_at);
	return !d->daemon.stopping;
}

/* Logs the start of an outage, and when it becomes a failure. */
static void note_error(struct node_daemon *d)
{
	const char *name = d->conf->node.name;
	struct reopen *r = &d->reopen;

	reopen_note_error(r, node_now(d));
	if (r->has_failed && !d->failed)
		log_warn("%s", FINDING_LINE(STORE_FAILED, .node = name, .reason = d->why));
	else if (r->errors == 1)
		log_warn("%s", FINDING_LINE(STORE_REOPENING, .node = name, .reason = d->why));
	if (r->retry_at == UINT64_MAX)
		log_warn("%s: not reopened until xbdd restarts", d->conf->node.store);
	d->failed = r->has_failed;
}

/* A wrong path, a full disk or a disk without a store needs an operator instead. */
static bool is_disk_error(const struct node_daemon *d, int err)
{
	return node_count(d).disk.errors && err != -ENOSPC && err != -EDQUOT;
}

static int open_first(struct node_daemon *d)
{
	const char *path = d->conf->node.store;
	int err = open_disk(d, path);

	if (err) {
		log_failed(err, "store", d->why);
		if (err == -ENOENT)
			log_warn("check node.store, and that the disk is connected or mounted");
		return err;
	}
	err = node_start_admin(d); /* opening may take long: xbd status tells how far it is */
	if (err)
		return err;
	err = open_store(d, path);
	while (err && is_disk_error(d, err)) {
		note_error(d);
		if (d->reopen.has_failed || !await_retry(d))
			return err;
		err = open_disk(d, path) ?: open_store(d, path);
	}
	d->net_tried = true;
	reopen_note_success(&d->reopen, node_now(d));
	if (err)
		log_warn("%s", d->why);
	if (err == -XBD_EFORMAT)
		log_warn("a store of a later version needs that version, and for one whose start "
			 "was overwritten, see \"A damaged last copy\" in xbd(7)");
	return err;
}

/* A store of a later format, or a disk that is in use or not permitted, needs no new disk. */
static bool is_disk_dead(const struct node_daemon *d, int err)
{
	if (err == -XBD_EFORMAT)
		return !strstr(d->why, "is a store of format");
	return is_disk_error(d, err) || err == -EIO || err == -ENOENT || err == -ENXIO ||
	       err == -ENODEV || err == -ENOMEDIUM || err == -XBD_ETOOSMALL || err == -XBD_ECORRUPT;
}

void node_leave_failure(const struct xbd_conf *conf, const char *why, bool is_dead)
{
	json_auto_t *o = json_pack("{s:s, s:b}", "error", why, "dead", is_dead);
	char path[FAILURE_PATH_MAX];
	struct new_file f;

	snprintf(path, sizeof(path), ADMIN_FAILURE_PATH, conf->run_dir, conf->node.name);
	if (!o || access(CONF_CLUSTER_FILE, F_OK) || file_begin(&f, AT_FDCWD, path, NULL, 0644))
		return;
	json_dumpf(o, f.out, 0);
	(void)file_commit(&f, FILE_NO_SYNC);
}

int node_open_store(struct node_daemon *d)
{
	char path[FAILURE_PATH_MAX];
	int err = open_first(d);

	snprintf(path, sizeof(path), ADMIN_FAILURE_PATH, d->conf->run_dir, d->conf->node.name);
	if (!err)
		(void)unlink(path);
	else if (!d->daemon.stopping)
		node_leave_failure(d->conf, d->why, is_disk_dead(d, err));
	return err;
}

/* --- after an error: only the store that has served --- */

static void remember_store(struct node_daemon *d)
{
	struct io_disk_info disk;

	io_disk_info(d->disk, &disk);
	d->last = (struct node_last){.id = disk.id};
	store_info(d->store, &d->last.info);
	if (disk.block_device)
		d->last.device_bytes =
			max_u64(io_disk_get(d->disk)->size, io_disk_last_size(d->disk));
}

static int refuse_copy(struct node_daemon *d, const char *path)
{
	return fail(d, -XBD_ESTALE, path, "holds an outdated copy of the store");
}

/*
 * A clone has the same label, so another device must show the journal too. Each attempt can have
 * raised `boot` twice; a copy with a higher one has run elsewhere.
 */
static int check_device(struct node_daemon *d, const char *path)
{
	const struct store_info *last = &d->last.info;
	struct io_disk_info disk;
	struct store_info found;
	int err;

	io_disk_info(d->disk, &disk);
	if (!memcmp(&disk.id, &d->last.id, sizeof(disk.id)))
		return 0;
	err = create_store(d, path) ?: run_store(d, path, store_open_read_only);
	if (err)
		return err;
	store_info(d->store, &found);
	if (!uuid_same_store(&found.uuid, &last->uuid) || found.lsn < last->lsn ||
	    found.boot > last->boot + 2ull * d->last.openings)
		return refuse_copy(d, path);
	d->last.id = disk.id;
	return 0;
}

static bool has_label(const struct node_daemon *d, const struct candidate *c)
{
	return !c->is_reading && !c->err && uuid_same_store(&c->uuid, &d->last.info.uuid);
}

static int try_candidate(struct node_daemon *d, const struct candidate *c)
{
	int err;

	if (c->is_reading)
		return fail(d, -ETIMEDOUT, c->path, "the disk completes no requests");
	if (!has_label(d, c))
		return fail(d, c->err ?: -XBD_ESTALE, c->path, c->err ? "" : "holds another store");
	if (c->boot < d->last.info.boot)
		return refuse_copy(d, c->path);
	err = open_disk(d, c->path) ?: check_device(d, c->path);
	d->last.openings += !err;
	err = err ?: open_store(d, c->path) ?: node_start_replica(d);
	if (err)
		drop_store(d);
	else if (strcmp(c->path, d->conf->node.store))
		log_warn("%s: the store is now on %s", d->conf->node.store, c->path);
	return err;
}

static void await_labels(struct node_daemon *d, const struct candidate *only)
{
	uint64_t end = node_now(d) + LABEL_NS;

	while ((only ? only->is_reading : search_is_reading(d->candidates)) && node_now(d) < end &&
	       !d->daemon.stopping)
		run_loop(d, end);
}

static int find_and_open(struct node_daemon *d)
{
	const char *path = d->conf->node.store;
	struct candidate *named;
	int err;

	search_clear(&d->candidates);
	named = search_add(&d->candidates, &d->daemon.loop, path);
	if (!named)
		return fail(d, -ENOMEM, path, "");
	await_labels(d, named);
	err = try_candidate(d, named);
	if (!err || !d->last.device_bytes || (has_label(d, named) && err != -XBD_ESTALE) ||
	    (err == -EIO && d->reopen.errors < SEARCH_AFTER))
		return err;
	search_add_devices(&d->candidates, &d->daemon.loop, d->last.device_bytes, path);
	await_labels(d, NULL);
	for (struct candidate *c = d->candidates; c && err && !d->daemon.stopping; c = c->next)
		if (c != named && has_label(d, c))
			err = try_candidate(d, c);
	return err;
}

int node_reopen_store(struct node_daemon *d)
{
	node_log_findings(d);
	remember_store(d);
	(void)fail(d, -XBD_EFAILED, d->conf->node.store, store_error_text(d->store));
	net_set_opening(d->net, true);
	do {
		if (!d->daemon.stopping)
			note_error(d);
		if (!await_retry(d))
			return 0;
	} while (find_and_open(d));
	log_info("%s: in service again after %.1f s", d->conf->node.store,
		 (double)(node_now(d) - d->reopen.since) / NS_S);
	reopen_note_success(&d->reopen, node_now(d));
	d->failed = false;
	node_log_store(d);
	(void)mlockall(MCL_CURRENT | MCL_ONFAULT); /* daemon_run() has logged a refusal */
	daemon_wake_at(&d->daemon, node_now(d));
	return 0;
}

int node_close_store(struct node_daemon *d)
{
	int err = d->last.info.boot && d->reopen.errors ? -XBD_EFAILED : 0;

	node_withdraw_reads(d);
	if (d->store_open)
		err = run_store(d, d->conf->node.store, store_close);
	if (err)
		log_warn("not closed cleanly: %s", d->why);
	drop_store(d);
	search_clear(&d->candidates);
	return err;
}
