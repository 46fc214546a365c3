/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Start and end of a storage node: the store is opened, then the network and the replica start; the
 * turns (turn.c) do the rest. On SIGTERM the same backwards.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/container.h"
#include "base/error.h"
#include "engine/health/finding.h"
#include "sys/io/log.h"
#include "sys/io/patience.h"
#include "sys/keys/keys.h"
#include "serve/node/machine.h"
#include "serve/node/private.h"

#define STOP_MS	     2000u /* how long operations may take to end when asked to stop */
#define FORMAT_HINT  "to create a store, run: xbd store format %s"
#define AREAS	     16u
#define WITNESS_DATA (1u << 20) /* a witness is sent no data */

static void note_store_end(void *ctx, int err)
{
	struct node_daemon *d = ctx;

	d->store_err = err;
}

static int start_net(struct node_daemon *d, bool is_opening)
{
	const struct conf_node *n = &d->conf->node;
	struct nets allow;
	struct net_config cfg = {
		.transport = is_opening ? NET_UDP : (enum net_transport)n->transport,
		.is_opening = is_opening,
		.prefer_xdp = n->prefer_xdp,
		.side = XBD_SIDE_STORE,
		.interface = n->interface[0] ? n->interface : NULL,
		.more_listen = n->more_listen,
		.frames = n->frames,
		.queues = n->queues,
		.pin_dir = n->pin_dir[0] && !is_opening ? n->pin_dir : NULL,
		.keys = &d->keys,
		.allow = &allow,
	};
	char why[CONF_WHY_MAX] = "";
	unsigned tries = 0;
	socklen_t len;
	int err = keys_load(d->conf->key_file, &d->keys, why, sizeof(why));

	if (err)
		return log_failed(err, "keys", why);
	err = nets_parse(n->allow, &allow, why, sizeof(why));
	if (err)
		return log_failed(err, "node.allow", why);
	memcpy(d->allow, n->allow, sizeof(d->allow));
	err = text_addr(n->listen, XBD_PORT, &cfg.listen, &len, why, sizeof(why));
	if (!err) {
		text_addr_format((const struct sockaddr *)&cfg.listen, d->listen,
				 sizeof(d->listen));
		do
			err = net_open(&d->net, &d->daemon.loop, &cfg,
				       is_opening ? &node_opening_ops : &node_net_ops, d, why);
		while (patience(err, &tries));
	}
	if (err)
		return log_failed(err, n->listen, why);
	return 0;
}

/* Turns until the store has been opened or closed. The first one gets it going, and must not sleep:
 * there may be nothing that wakes it. */
static int wait_for_store(struct node_daemon *d)
{
	int err = 0;

	for (bool first = true; d->store_err == STORE_RUNS && !err; first = false) {
		if (node_opening_needs_net(d)) {
			d->net_tried = true;
			(void)start_net(d, true); /* it is tried again once the store is open */
		}
		err = d->replica ? node_turn(&d->daemon, !first) : node_turn_opening(d, !first);
	}
	return err ? err : d->store_err;
}

static int check_cluster(struct node_daemon *d)
{
	char ours[XBD_UUID_TEXT], its[XBD_UUID_TEXT];
	struct store_info info;

	store_info(d->store, &info);
	if (uuid_zero(&d->conf->cluster) || uuid_zero(&info.cluster) ||
	    uuid_equal(&d->conf->cluster, &info.cluster))
		return 0;
	xbd_uuid_text(&d->conf->cluster, ours);
	xbd_uuid_text(&info.cluster, its);
	log_warn("%s belongs to cluster %s, but this node is configured for %s",
		 d->conf->node.store, its, ours);
	return -XBD_ECONFIG;
}

/*
 * A witness that was started as a storage node would be asked for data that it does not have, and
 * the other way round: the records on the store say which it is.
 */
static int check_role(struct node_daemon *d)
{
	size_t n = store_list_shards(d->store, NULL, 0);
	uint32_t *ids = calloc(n + 1, sizeof(*ids));
	struct store_info info;
	bool wrong = false;

	if (!ids)
		return log_failed(-ENOMEM, d->conf->node.store, NULL);
	store_info(d->store, &info);
	n = store_list_shards(d->store, ids, n);
	for (size_t i = 0; i < n; i++) {
		const struct xbd_state *s = store_state(d->store, ids[i]);

		if (!s || s->retired)
			continue;
		wrong |= d->conf->node.witness ? s->synced || s->nhist /* a witness never is */
					       : uuid_equal(&s->rec.witness, &info.uuid);
	}
	free(ids);
	if (!wrong)
		return 0;
	log_warn(d->conf->node.witness ? "%s holds volume data, so it cannot become a witness "
					 "(--vote-only, node.witness)"
				       : "%s is a witness store; run it with \"xbd witness run\"",
		 d->conf->node.store);
	return -XBD_ECONFIG;
}

static int start_store(struct node_daemon *d)
{
	const char *why = NULL;
	uint64_t began;
	int err = io_disk_open(&d->disk, &d->daemon.loop, d->conf->node.store, &why);

	if (err) {
		log_failed(err, "store", why);
		if (err == -ENOENT)
			log_warn(FORMAT_HINT, d->conf->node.store);
		return err;
	}
	d->store = store_new(io_disk_get(d->disk));
	if (!d->store)
		return log_failed(-ENOMEM, d->conf->node.store, NULL);
	store_set_table_cache(d->store, d->conf->node.table_cache, 0);
	err = node_start_admin(d); /* opening may take long: xbd status tells how far it is */
	if (err)
		return err;
	d->store_err = STORE_RUNS;
	began = node_now(d);
	store_open(d->store, note_store_end, d);
	err = wait_for_store(d);
	if (err) {
		log_failed(err, d->conf->node.store, store_error_text(d->store));
		if (err == -XBD_EFORMAT)
			log_warn(FORMAT_HINT, d->conf->node.store);
		return err;
	}
	d->store_open = true;
	err = node_store_opened(d, node_now(d) - began);
	if (!err)
		err = check_cluster(d);
	return err ? err : check_role(d);
}

static void log_start(struct node_daemon *d)
{
	char absent[XBD_ADDR_TEXT];
	struct net_info info;

	if (*d->conf->node.more_listen &&
	    addresses_find_absent(ADDRESSES_TEXT(d->listen, d->conf->node.more_listen), absent))
		log_warn("node.listen: no interface of this host has the address %s; it is used "
			 "once one has it",
			 absent);
	if (keys_public(&d->keys))
		log_warn("%s", FINDING_LINE(KEY_NOT_SET, 0));
	node_log_net(d);
	net_get_info(d->net, &info);
	if (info.pin_why[0])
		log_warn("node.pin_dir: %s", info.pin_why);
}

static int start_replica(struct node_daemon *d)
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
	return 0;
}

/* Elsewhere all works as well, only slower. */
static void take_cpu(const struct node_daemon *d)
{
	const char *cpu = d->conf->node.cpu;
	int err = *cpu ? machine_take_cpu(cpu) : 0;

	if (err)
		log_warn("node.cpu: cannot pin this process to CPU %s: %s; running unpinned", cpu,
			 err == -EINVAL ? "no such CPU in its cpuset" : xbd_strerror(err));
}

static int start_all(struct node_daemon *d)
{
	int err;

	take_cpu(d);
	err = daemon_start(&d->daemon, d->conf->spin_us);
	if (!err)
		err = node_plan_admin(d);
	if (!err)
		err = start_store(d);
	net_close(d->net); /* the one that reported the progress */
	d->net = NULL;
	if (!err)
		err = start_net(d, false);
	if (!err)
		err = start_replica(d);
	return err;
}

static bool is_idle(struct daemon *daemon)
{
	return replica_idle(container_of(daemon, struct node_daemon, daemon)->replica);
}

/* Finish what was begun, if that does not take too long; then close the store, so that the next
 * start is quick. */
static int stop_all(struct node_daemon *d)
{
	int err = 0;

	d->daemon.stopping = d->net_tried = true;
	admin_close(d->admin);
	if (d->replica) {
		err = daemon_finish(&d->daemon, is_idle, STOP_MS);
		err = err == -ETIMEDOUT ? 0 : err;
	}
	if (d->store_open) {
		d->store_err = STORE_RUNS;
		store_close(d->store, note_store_end, d);
		err = wait_for_store(d);
		if (err)
			log_warn("%s: not closed cleanly: %s", d->conf->node.store,
				 store_error_text(d->store));
	}
	net_close(d->net);
	replica_free(d->replica);
	store_free(d->store);
	background_free(&d->background);
	io_disk_close(d->disk);
	daemon_free(&d->daemon);
	return err;
}

int node_run(const struct xbd_conf *conf)
{
	struct node_daemon *d = calloc(1, sizeof(*d));
	int err, stop_err;

	if (!d)
		return log_failed(-ENOMEM, conf->node.name, NULL);
	d->conf = conf;
	d->daemon.turn = node_turn;
	err = start_all(d);
	if (!err && !d->daemon.stopping) { /* a start that fails says only why */
		node_log_store(d);
		log_start(d);
		log_ready(d->listen);
		err = daemon_run(&d->daemon);
	}
	stop_err = stop_all(d);
	free(d);
	if (!err && !stop_err)
		log_info("stopped");
	return err ? err : stop_err;
}
