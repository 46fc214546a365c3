/* SPDX-License-Identifier: BSD-2-Clause */
/* What the storage daemon answers on its control socket. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "control/admin/json.h"
#include "control/admin/keys.h"
#include "base/error.h"
#include "base/time.h"
#include "engine/health/diagnose.h"
#include "engine/replica/hosts.h"
#include "sys/io/log.h"
#include "sys/io/patience.h"
#include "serve/node/private.h"

static uint64_t uptime_ms(const struct node_daemon *d)
{
	return (node_now(d) - d->daemon.start_ns) / NS_MS;
}

static json_t *disk_json(const struct node_daemon *d)
{
	const struct disk_watch *watch = io_disk_watch(d->disk);
	struct io_disk_info info;
	json_t *j;

	io_disk_info(d->disk, &info);
	j = json_pack("{s:b,s:b,s:b,s:b,s:I,s:b}", "direct", info.direct, "block_device",
		      info.block_device, "fixed_file", info.fixed_file, "fixed_buffers",
		      info.fixed_buffers, "block_size",
		      (json_int_t)io_disk_get(d->disk)->block_size, "volatile_cache",
		      io_disk_has_write_cache(d->disk));
	json_object_set_new(
		j, "hung_ms",
		json_integer((json_int_t)(disk_watch_hung_ns(watch, node_now(d)) / NS_MS)));
	json_object_set_new(
		j, "latency_us",
		json_integer((json_int_t)(disk_watch_latency_ns(watch, node_now(d)) / NS_US)));
	return j;
}

struct node_counters node_count(const struct node_daemon *d)
{
	struct node_counters c = {.scrub = d->background.scrub.counters};

	if (d->replica)
		replica_counters(d->replica, &c.replica);
	if (d->store)
		store_counters(d->store, &c.store);
	if (d->disk)
		io_disk_info(d->disk, &c.disk);
#define X(name, text) c.replica.name += d->closed.replica.name;
	REPLICA_COUNTERS(X)
#undef X
#define X(name, text) c.store.name += d->closed.store.name;
	STORE_COUNTERS(X)
#undef X
#define X(name, text) c.scrub.name += d->closed.scrub.name;
	SCRUB_COUNTERS(X)
#undef X
#define X(name, text) c.disk.name += d->closed.disk.name;
	IO_DISK_COUNTERS(X)
#undef X
	return c;
}

static json_t *scrub_counters(const struct scrub_counters *c)
{
	json_t *j = json_object();

#define X(name, text) json_object_set_new(j, #name, json_integer((json_int_t)c->name));
	SCRUB_COUNTERS(X)
#undef X
	return j;
}

static json_t *disk_counters(const struct io_disk_info *info)
{
	json_t *j = json_object();

#define X(name, text) json_object_set_new(j, #name, json_integer((json_int_t)info->name));
	IO_DISK_COUNTERS(X)
#undef X
	return j;
}

static json_t *loop_counters(const struct node_daemon *d)
{
	json_t *j = json_object();

#define X(name, text)                                                                              \
	json_object_set_new(j, #name, json_integer((json_int_t)d->daemon.loop.stats.name));
	LOOP_COUNTERS(X)
#undef X
	return j;
}

static uint64_t count_kept(const struct store *st, uint32_t shard)
{
	struct xbd_cut cuts[XBD_CUTS_MAX];
	uint64_t sum = 0;
	size_t n;

	for (uint64_t from = 0; (n = store_list_cuts(st, shard, from, cuts, XBD_CUTS_MAX));
	     from = cuts[n - 1].ver + 1)
		for (size_t i = 0; i < n; i++)
			sum += cuts[i].kept;
	return sum;
}

/* *kept: blocks that only snapshots hold. */
static json_t *shards_json(const struct node_daemon *d, uint64_t *kept)
{
	size_t n = store_list_shards(d->store, NULL, 0);
	uint32_t *ids = calloc(n + 1, sizeof(*ids));
	json_t *j = json_array();

	if (!ids) {
		json_decref(j);
		return NULL;
	}
	n = store_list_shards(d->store, ids, n);
	for (size_t i = 0; i < n; i++) {
		uint64_t left = replica_lease_left(d->replica, ids[i], node_now(d));
		const struct xbd_state *s = store_state(d->store, ids[i]);

		if (s)
			json_array_append_new(j, admin_json_state(ids[i], s, left / NS_MS));
		*kept += count_kept(d->store, ids[i]);
	}
	free(ids);
	return j;
}

static void add_scrub_status(const struct node_daemon *d, json_t *store)
{
	const struct scrub *s = &d->background.scrub;

	json_object_set_new(store, "scrub_percent", json_integer(scrub_percent(s)));
	json_object_set_new(store, "scrub_ended",
			    json_integer((json_int_t)(s->pass.ended_ns / NS_S)));
	json_object_set_new(store, "scrub_overdue_s",
			    json_integer((json_int_t)(scrub_overdue_ns(s, node_now(d)) / NS_S)));
}

static bool has_served(const struct node_daemon *d)
{
	return d->serves || d->last.info.boot;
}

static json_t *closed_store_json(const struct node_daemon *d)
{
	const char *path = d->conf->node.store;
	struct store_info last = d->last.info;
	uint32_t percent;
	const char *step = node_opening_step(d, &percent);
	json_t *j;

	last.failed = d->reopen.has_failed;
	j = has_served(d) ? admin_json_store_info(path, &last) : json_pack("{s:s}", "path", path);
	if (d->reopen.errors)
		json_object_set_new(j, "fail_text", json_string(d->why));
	if (!last.failed || !has_served(d))
		json_object_set_new(j, "opening",
				    json_pack("{s:s, s:i}", "step", step, "percent", (int)percent));
	return j;
}

/* The store does not serve: there is little else to report. */
static json_t *opening_json(const struct node_daemon *d)
{
	json_t *j = admin_json_head("node", d->conf->node.name, uptime_ms(d));
	struct net_info net;

	json_object_set_new(j, "listen", json_string(has_served(d) ? d->listen : ""));
	json_object_set_new(j, "witness", json_boolean(d->conf->node.witness));
	json_object_set_new(j, "store", closed_store_json(d));
	json_object_set_new(j, "shards", json_array());
	if (has_served(d)) {
		net_get_info(d->net, &net);
		json_object_set_new(j, "net", admin_json_net_info(&net));
	}
	return j;
}

static json_t *refuse(void)
{
	return json_pack("{s:s}", "error",
			 "the store is still being opened; \"xbd status\" shows the progress");
}

/* "MAJOR:MINOR" of the disk, or of the file system that holds the store. */
static json_t *device_json(const struct node_daemon *d)
{
	struct io_disk_info disk;

	io_disk_info(d->disk, &disk);
	return json_sprintf("%u:%u", major(disk.id.device), minor(disk.id.device));
}

static json_t *handle_status(void *ctx, const json_t *req)
{
	struct node_daemon *d = ctx;
	json_t *j;
	struct store_info store;
	struct net_info net;
	uint64_t kept = 0;

	if (!d->serves)
		return diagnose_self(opening_json(d), false);
	j = admin_json_head("node", d->conf->node.name, uptime_ms(d));
	store_info(d->store, &store);
	net_get_info(d->net, &net);
	json_object_set_new(j, "listen", json_string(d->listen));
	json_object_set_new(j, "more_listen", json_string(d->conf->node.more_listen));
	json_object_set_new(j, "witness", json_boolean(d->conf->node.witness));
	json_object_set_new(j, "store", admin_json_store_info(d->conf->node.store, &store));
	json_object_set_new(j, "disk", disk_json(d));
	json_object_set_new(j, "net", admin_json_net_info(&net));
	json_object_set_new(j, "shards", shards_json(d, &kept));
	json_object_set_new(json_object_get(j, "store"), "slots_kept",
			    json_integer((json_int_t)kept));
	json_object_set_new(json_object_get(j, "store"), "blocks_bad",
			    json_integer((json_int_t)node_count(d).store.blocks_bad));
	json_object_set_new(json_object_get(j, "store"), "device", device_json(d));
	add_scrub_status(d, json_object_get(j, "store"));
	return diagnose_self(j, false);
}

static json_t *handle_stats(void *ctx, const json_t *req)
{
	struct node_daemon *d = ctx;
	json_t *j, *latency;
	struct node_counters c = node_count(d);
	struct net_counters net;
	struct net_info info;

	if (!has_served(d))
		return refuse();
	j = admin_json_head("node", d->conf->node.name, uptime_ms(d));
	net_get_info(d->net, &info);
	net_get_counters(d->net, &net);
	json_object_set_new(j, "net", admin_json_net(&info, &net));
	json_object_set_new(j, "replica", admin_json_replica(&c.replica));
	json_object_set_new(j, "store", admin_json_store(&c.store));
	json_object_set_new(j, "scrub", scrub_counters(&c.scrub));
	json_object_set_new(j, "disk", disk_counters(&c.disk));
	json_object_set_new(j, "loop", loop_counters(d));
	latency = admin_json_latency();
	if (d->disk)
		admin_json_add_latencies(latency, "disk", io_disk_latencies(d->disk));
	json_object_set_new(j, "latency", latency);
	return j;
}

static json_t *handle_load_keys(void *ctx, const json_t *req)
{
	struct node_daemon *d = ctx;

	return has_served(d) ? admin_load_keys(d->conf, d->net) : refuse();
}

static json_t *handle_hosts(void *ctx, const json_t *req)
{
	struct node_daemon *d = ctx;
	struct replica_hosts hosts = {0};
	json_t *list = json_array();

	if (d->serves)
		replica_list_hosts(d->replica, node_now(d), &hosts);
	FOR_EACH (h, hosts) {
		char address[INET6_ADDRSTRLEN];

		inet_ntop(h->address_len == 4 ? AF_INET : AF_INET6, h->address, address,
			  sizeof(address));
		json_array_append_new(
			list, json_pack("{s:s, s:s, s:i, s:I}", "address", address, "name",
					text_sanitize(h->name), "state", (int)h->state, "age_ms",
					(json_int_t)((node_now(d) - h->heard_at) / NS_MS)));
	}
	return json_pack("{s:o}", "hosts", list);
}

static const struct admin_handler handlers[] = {
	{"status", handle_status},
	{"stats", handle_stats},
	{"hosts", handle_hosts},
	{"load_keys", handle_load_keys},
	{NULL, NULL},
};

int node_plan_admin(struct node_daemon *d)
{
	int err = admin_path(d->admin_path, sizeof(d->admin_path), d->conf->run_dir, "node",
			     d->conf->node.name);

	return err ? log_failed(err, d->conf->run_dir, ADMIN_PATH_LONG) : 0;
}

int node_start_admin(struct node_daemon *d)
{
	unsigned tries = 0;
	char why[ADMIN_WHY_MAX] = "";
	int err;

	do
		err = admin_open(&d->admin, &d->daemon.loop, d->admin_path, handlers, d, why,
				 sizeof(why));
	while (patience(err, &tries));
	return err ? log_failed(err, "control socket", why) : 0;
}
