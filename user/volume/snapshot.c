/* SPDX-License-Identifier: BSD-2-Clause */
/* A snapshot behind the block layer: a reader instead of a coordinator, so nobody is fenced. */
#include <string.h>

#include "control/admin/json.h"
#include "base/bits.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/time.h"
#include "engine/health/diagnose.h"
#include "sys/config/nets.h"
#include "sys/keys/keys.h"
#include "volume/private.h"

static void receive_message(void *ctx, const struct xbd_msg *m)
{
	struct volume *vol = ctx;

	if (vol->snapshot && view_is_reply(&m->h))
		reader_receive(vol->snapshot, m);
}

/* With this callback, the transport finds the longest fragment that gets through. */
static void ignore_path(void *ctx, uint32_t peer, uint32_t frag_len)
{
}

static void log_line(void *ctx, bool warning, const char *text)
{
	volume_log(ctx, warning, "%s", text);
}

static int start_net(struct volume *vol)
{
	static const struct net_ops ops = {.rx = receive_message,
					   .pmtu_changed = ignore_path,
					   .path_changed = reader_ignore_change};
	const struct conf_export *conf = &vol->cfg->conf->export;
	struct sockaddr_storage nodes[VOLUME_ADDRESSES_MAX];
	struct xbd_keyring keys;
	struct net_config cfg = {
		.transport = (enum net_transport)conf->transport,
		.side = XBD_SIDE_CLIENT,
		.reads_by_xdp = conf->receive != NET_UDP,
		.prefer_xdp = conf->receive == NET_XDP,
		.interface = conf->interface[0] ? conf->interface : NULL,
		.ackagg = NET_ACKAGG_OFF,
		.keys = &keys,
		.nodes = nodes,
		.nnodes = volume_list_addresses(vol->cfg, nodes),
		.fallback = conf->fallback,
		.spread = crc32c(0, &vol->cfg->uuid, sizeof(vol->cfg->uuid)),
	};
	char why[CONF_WHY_MAX] = "";
	socklen_t len;
	int err = keys_load(vol->cfg->conf->key_file, &keys, why, sizeof(why));

	if (!err && conf->listen[0])
		err = text_addr(conf->listen, 0, &cfg.listen, &len, why, sizeof(why));
	addr_set_port(&cfg.listen, 0); /* the volume's own export may have that port */
	if (!err)
		err = net_open(&vol->net, vol->loop, &cfg, &ops, vol, why);
	return err ? text_why(vol->why, sizeof(vol->why), err, "network: %s", why) : 0;
}

int volume_open_snapshot(struct volume *vol)
{
	const struct conf_export *conf = &vol->cfg->conf->export;
	int err = start_net(vol);
	const struct reader_config cfg = {
		.conf = vol->cfg->conf,
		.loop = vol->loop,
		.net = vol->net,
		.plan = vol->cfg->snapshot,
		.cipher = vol->cipher,
		.timeout_ms = conf->on_no_quorum == CONF_IO_ERROR ? conf->no_quorum_ms : 0,
		.log = log_line,
		.ctx = vol,
	};

	return err ?: reader_open(&vol->snapshot, &cfg, vol->why, sizeof(vol->why));
}

const char *volume_name_older(void *ctx, uint32_t older)
{
	const struct view_plan *p = ((const struct volume *)ctx)->cfg->snapshot;

	return p && older < p->config.nsnapshots ? p->config.snapshot[older].name : NULL;
}

static json_t *snapshot_json(const struct volume *vol, const char *why)
{
	const struct view_plan *p = vol->cfg->snapshot;
	struct view_status status = reader_status(vol->snapshot);
	json_t *silent = json_array();
	char id[XBD_UUID_TEXT];

	FOR_BITS (node, status.silent_nodes)
		json_array_append_new(silent,
				      json_string(reader_node_name(vol->snapshot, (uint32_t)node)));
	xbd_uuid_text(&p->record.snapshot.id, id);
	return json_pack("{s:s, s:s, s:s, s:s, s:b, s:o}", "volume", p->v.name, "name",
			 p->record.snapshot.name, "id", id, "why", why, "deleted",
			 status.error == -XBD_ENOTFOUND, "silent_nodes", silent);
}

/* The offloads for writes do not apply. */
static json_t *net_json(const struct volume *vol)
{
	struct net_info info;
	json_t *j, *rungs;

	net_get_info(vol->net, &info);
	info.ackagg_why = info.ackagg_xdp_why = info.fanout_why = (struct reason){0};
	j = admin_json_net_info(&info);
	rungs = json_object_get(j, "rungs");
	for (size_t i = json_array_size(rungs); i-- > 0;) {
		const char *part =
			json_string_value(json_object_get(json_array_get(rungs, i), "part"));

		if (part && strcmp(part, "receiving"))
			json_array_remove(rungs, i);
	}
	return j;
}

json_t *volume_describe_snapshot(void *ctx, const json_t *req)
{
	struct volume *vol = ctx;
	json_t *j = admin_json_head("export", vol->cfg->volume,
				    (volume_now(vol) - vol->start_ns) / NS_MS);
	const char *why = reader_why(vol->snapshot);
	char uuid[XBD_UUID_TEXT];

	xbd_uuid_text(&vol->cfg->uuid, uuid);
	json_object_set_new(j, "volume",
			    json_pack("{s:s, s:s, s:I, s:b, s:s, s:i}", "name", vol->cfg->volume,
				      "uuid", uuid, "size", (json_int_t)blk_size(&vol->blk),
				      "read_only", true, "mode", "snapshot", "sector_size",
				      (int)vol->cfg->sector_size));
	json_object_set_new(j, "snapshot", snapshot_json(vol, why));
	json_object_set_new(j, "serving", json_boolean(!*why));
	json_object_set_new(j, "dead", json_false());
	volume_add_user_status(vol, j);
	json_object_set_new(j, "net", net_json(vol));
	json_object_set_new(j, "nodes", json_array());
	json_object_set_new(j, "shards", json_array());
	return diagnose_self(j, true);
}
