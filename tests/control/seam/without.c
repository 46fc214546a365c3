/* SPDX-License-Identifier: BSD-2-Clause */
/* Peers that are too old, as far as today's programs notice: see `without` in ../README.md. */
#include "control/query/portals.h"
#include "ops/mirror/request.h"
#include "volume/private.h"
#include "seam.h"

static bool lacks(const char *feature)
{
	return !strcmp(world.machine[self->machine].lacks ?: "none", feature);
}

static json_t *refuse(void)
{
	return json_pack("{s:s}", "error", "unknown request");
}

/* The names in the node's private headers collide with those of the commands. */
struct replica;
void replica_send(struct replica *r, uint32_t peer, const struct xbd_send *s);
void node_administer(void *ctx, const struct xbd_hdr *request, struct xbd_info *info);

REPLACE(void, node_administer, void *ctx, const struct xbd_hdr *request, struct xbd_info *info)
{
	REAL(node_administer)(ctx, request, info);
	if (lacks("revisions"))
		info->flags &= ~XBD_INFO_REVISES;
	if (lacks("crashes"))
		info->flags &= ~XBD_INFO_CRASHED;
}

REPLACE(void, replica_send, struct replica *r, uint32_t peer, const struct xbd_send *s)
{
	struct xbd_send old;

	if (s->type == XBD_T_PROMISED && lacks("features")) {
		old = *s;
		old.ver2 &= ~(uint64_t)XBD_PROMISED_FEATURES;
		s = &old;
	}
	if (lacks("crashes")) {
		old = *s;
		if (s->type == XBD_T_PROMISED)
			old.ver2 &=
				~(uint64_t)(XBD_PROMISED_CRASHED | XBD_LEVEL << XBD_LEVEL_SHIFT);
		if (s->type == XBD_T_STATE_R)
			old.count = 0;
		s = &old;
	}
	REAL(replica_send)(r, peer, s);
}

REPLACE(int, portals_load, struct cluster *cl, json_t **by_host)
{
	int err = REAL(portals_load)(cl, by_host);
	const char *host;
	json_t *report;

	json_object_foreach(*by_host, host, report)
	{
		if (lacks("generations"))
			json_object_del(report, "generations");
	}
	return err;
}

REPLACE(size_t, mirror_format_line, json_t *o, char *line)
{
	if (lacks("level"))
		json_object_del(o, "level");
	return REAL(mirror_format_line)(o, line);
}

REPLACE(json_t *, volume_handle_book, void *ctx, const json_t *req)
{
	const char *change = json_string_value(json_object_get(req, "change")) ?: "";
	json_t *reply;

	if (lacks(change))
		return refuse();
	reply = REAL(volume_handle_book)(ctx, req);
	if (lacks("delete-unheld") && !strcmp(change, "delete") &&
	    json_integer_value(json_object_get(reply, "result")) == -EBUSY)
		json_object_del(reply, "result"); /* it would have ignored the hold */
	return reply;
}

REPLACE(json_t *, volume_handle_replicas, void *ctx, const json_t *req)
{
	return lacks("set_replicas") ? refuse() : REAL(volume_handle_replicas)(ctx, req);
}
