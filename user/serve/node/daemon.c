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
#include "sys/keys/keys.h"
#include "serve/node/machine.h"
#include "serve/node/private.h"

#define STOP_MS 2000u /* how long operations may take to end when asked to stop */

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
		err = node_open_store(d) ?: check_cluster(d) ?: check_role(d);
	net_close(d->net); /* the one that reported the progress */
	d->net = NULL;
	if (!err)
		err = node_start_net(d, false);
	if (!err)
		err = node_start_replica(d);
	return err;
}

static int run_turn(struct daemon *daemon, bool may_sleep)
{
	struct node_daemon *d = container_of(daemon, struct node_daemon, daemon);
	int err = node_turn(daemon, may_sleep);

	if (err || daemon->stopping || !store_has_failed(d->store))
		return err;
	return node_reopen_store(d);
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
	if (d->serves) {
		err = daemon_finish(&d->daemon, is_idle, STOP_MS);
		err = err == -ETIMEDOUT ? 0 : err;
	}
	err = node_close_store(d) ?: err;
	net_close(d->net);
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
	d->daemon.turn = run_turn;
	d->reopen.limit_ns = conf->node.reopen_s * NS_S;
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
