/* SPDX-License-Identifier: BSD-2-Clause */
/* What the daemon does with its store besides the operations of volumes: it logs what the store has
 * found, has all data read and checked now and then (scrub), and scattered data put in order. */
#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "base/plural.h"
#include "base/time.h"
#include "sys/io/clock.h"
#include "sys/io/log.h"
#include "engine/health/finding.h"
#include "serve/node/private.h"

#define FIRST_SCRUB_NS (600 * NS_S) /* after the start: volumes are resynced by then */

void node_log_findings(struct node_daemon *d)
{
	struct store_finding f;
	char text[256];

	while (store_take_finding(d->store, &f)) {
		store_finding_text(&f, text, sizeof(text));
		if (store_finding_class(f.kind) == FINDING_NOTE)
			log_info("%s", text);
		else
			log_warn("%s", text);
	}
}

static void log_recovery(const struct node_daemon *d, uint64_t took_ns)
{
	struct store_info i;
	double seconds = (double)took_ns / 1e9;

	store_info(d->store, &i);
	log_info("%s: opened in %.3f s: %u MiB of tables read%s, %llu journal block%s with %llu "
		 "record%s replayed%s; memory use up to %llu MiB",
		 d->conf->node.store, seconds, i.recovery.table_extents,
		 i.recovery.summary    ? " (summary saved at the last shutdown)"
		 : i.recovery.spacemap ? " (they are verified in the background)"
				       : "",
		 (unsigned long long)i.recovery.journal_blocks, PLURAL(i.recovery.journal_blocks),
		 (unsigned long long)i.recovery.records, PLURAL(i.recovery.records),
		 i.recovery.clean || i.recovery.stopped ? "" : " (unclean shutdown)",
		 (unsigned long long)(i.mem_bytes >> 20));
	if (i.recovery.grown)
		log_info("%s: the store has grown with its disk by %llu MiB", d->conf->node.store,
			 (unsigned long long)(i.recovery.grown >> 20));
	else if (io_disk_get(d->disk)->size >= i.disk_bytes + STORE_GROWTH_MIN)
		log_warn("%s: the store cannot grow to the size of its disk: see \"Growing a "
			 "store\" "
			 "in xbd(7)",
			 d->conf->node.store);
}

void node_log_store(const struct node_daemon *d)
{
	char uuid[XBD_UUID_TEXT], size[32];
	struct io_disk_info disk;
	struct store_info info;

	store_info(d->store, &info);
	io_disk_info(d->disk, &disk);
	xbd_uuid_text(&info.uuid, uuid);
	text_size_human(info.disk_bytes, size, sizeof(size));
	log_info("%s: store %s, %s, %u shard%s, start %llu%s", d->conf->node.store, uuid, size,
		 info.shards, PLURAL(info.shards), (unsigned long long)info.boot,
		 disk.direct ? ""
			     : "; its file system does not support direct I/O, so the page cache "
			       "is used");
}

/* A sparse file would grow by it, and the file system has an order of its own there. */
static uint64_t choose_defrag_rate(const struct node_daemon *d)
{
	struct io_disk_info info;

	io_disk_info(d->disk, &info);
	return io_disk_get(d->disk)->thin && !info.block_device ? 0 : d->conf->node.defrag_rate;
}

static void request_comparison(void *ctx, uint32_t shard)
{
	struct node_daemon *d = ctx;

	replica_request_comparison(d->replica, shard);
}

int node_store_opened(struct node_daemon *d, uint64_t took_ns)
{
	const struct conf_node *n = &d->conf->node;
	uint64_t every = n->scrub_hours * NS_HOUR, wall_ns = clock_read_ns(CLOCK_REALTIME);
	struct scrub_config cfg = {
		.rate = conf_size(n->scrub_rate),
		.keeps_up = n->scrub_rate == CONF_AUTO,
		.epoch_ns = max_u64(wall_ns, node_now(d)) - node_now(d),
		.every_ns = every,
		.first_ns = node_now(d) + min_u64(every, FIRST_SCRUB_NS),
		.reached = request_comparison,
		.ctx = d,
	};

	log_recovery(d, took_ns);
	node_log_findings(d);
	if (!n->scrub_rate)
		cfg.first_ns = UINT64_MAX;
	return background_init(&d->background, d->store, &cfg, choose_defrag_rate(d));
}

static void bind_store(struct node_daemon *d, const struct xbd_hdr *request, struct xbd_info *info)
{
	const uint64_t halves[] = {request->ver2, request->commit};
	bool bind = request->block == XBD_INFO_BIND;
	char text[XBD_UUID_TEXT];
	struct xbd_uuid cluster;

	memcpy(&cluster, halves, sizeof(cluster));
	if (uuid_zero(&cluster) || store_has_failed(d->store) ||
	    (!uuid_zero(&d->conf->cluster) && !uuid_equal(&d->conf->cluster, &cluster)) ||
	    !(bind ? uuid_zero(&info->cluster) : uuid_equal(&info->cluster, &cluster)))
		return;
	info->cluster = bind ? cluster : (struct xbd_uuid){{0}};
	store_bind(d->store, &info->cluster);
	xbd_uuid_text(&cluster, text);
	log_info("%s: the store %s cluster %s", d->conf->node.store,
		 bind ? "now belongs to" : "was removed from", text);
}

void node_administer(void *ctx, const struct xbd_hdr *request, struct xbd_info *info)
{
	struct node_daemon *d = ctx;
	uint32_t block = UINT32_MAX;
	uint64_t ver;

	info->flags |= XBD_INFO_BINDS;
	if (!io_disk_has_shrunk(d->disk) &&
	    io_disk_last_size(d->disk) >= io_disk_get(d->disk)->size + STORE_GROWTH_MIN)
		info->flags |= XBD_INFO_GROWN;
	if (request->block == XBD_INFO_BIND || request->block == XBD_INFO_UNBIND)
		bind_store(d, request, info);
	if (!request->block && request->ver2 & XBD_INFO_LOAD) {
		node_report_load(d, info);
		return;
	}
	if (request->block || !(request->ver2 & XBD_INFO_USED) || !(info->flags & XBD_INFO_HELD))
		return;
	info->flags |= XBD_INFO_USED;
	info->ended = store_count_data(d->store, request->shard);
	/* the search also stops in a damaged region whose table page is not in memory */
	if (store_find_bad_block(d->store, request->shard, &block, &ver) || block != UINT32_MAX)
		info->flags |= XBD_INFO_DAMAGED;
}

static void log_space(struct node_daemon *d)
{
	if (store_is_full(d->store) == d->no_space)
		return;
	d->no_space = !d->no_space;
	if (d->no_space)
		log_warn("%s", FINDING_LINE(STORE_NO_SPACE, .context = d->conf->node.store,
					    .node = d->conf->node.name));
	else
		log_info("%s: space is available again for new data", d->conf->node.store);
}

static void log_hang(struct node_daemon *d)
{
	uint64_t hung_ns = disk_watch_hung_ns(io_disk_watch(d->disk), node_now(d));

	if (hung_ns && !d->hung)
		log_warn("%s",
			 FINDING_LINE(STORE_HUNG, .context = d->conf->node.store,
				      .node = d->conf->node.name, .n = NUMBER(hung_ns / NS_S)));
	else if (!hung_ns && d->hung)
		log_info("%s: the disk completes requests again", d->conf->node.store);
	d->hung = hung_ns;
}

void node_tend_store(struct node_daemon *d)
{
	if (io_disk_has_shrunk(d->disk))
		store_fail(d->store, -ENODEV, "the disk has shrunk: the check of its size");
	if (io_disk_halt_error(d->disk))
		store_fail(d->store, io_disk_halt_error(d->disk), "every read");
	node_log_findings(d);
	log_hang(d);
	log_space(d);
	if (!d->daemon.stopping)
		background_tick(&d->background, node_now(d));
}

uint64_t node_store_deadline(const struct node_daemon *d)
{
	return d->daemon.stopping ? UINT64_MAX : background_deadline(&d->background, node_now(d));
}
