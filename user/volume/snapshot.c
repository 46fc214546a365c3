/* SPDX-License-Identifier: BSD-2-Clause */
/* A snapshot behind the block layer: a reader instead of a coordinator, so nobody is fenced. */
#include <string.h>

#include "control/admin/json.h"
#include "base/bits.h"
#include "base/time.h"
#include "engine/health/diagnose.h"
#include "volume/private.h"

static void log_line(void *ctx, bool warning, const char *text)
{
	volume_log(ctx, warning, "%s", text);
}

int volume_open_snapshot(struct volume *vol)
{
	const struct conf_export *conf = &vol->cfg->conf->export;
	const struct reader_config cfg = {
		.conf = vol->cfg->conf,
		.loop = vol->loop,
		.calls = &vol->hub->calls,
		.task = vol->task,
		.net = vol->net,
		.lane = vol->member.lane->shared,
		.plan = vol->cfg->snapshot,
		.cipher = vol->cipher,
		.timeout_ms = conf->on_no_quorum == CONF_IO_ERROR ? conf->no_quorum_ms : 0,
		.log = log_line,
		.serial = &vol->member.lane->view_serial,
		.is_peer_taken = hub_has_node_at,
		.ctx = vol,
	};
	int err = reader_open(&vol->snapshot, &cfg, vol->why, sizeof(vol->why));

	if (!err)
		list_append(&vol->member.lane->readers, &vol->member.reader_link);
	return err;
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
