/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/standby_query.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "control/query/revision.h"
#include "volume/private.h"

static void keep_note(void *query, const char *text)
{
	struct standby_query *q = query;

	q->notes = q->notes ?: json_array();
	json_array_append_new(q->notes, json_string_nocheck(text));
}

static int query_plan(struct standby_query *q, struct cluster *cl)
{
	const struct volume_opening o = {.name = q->name, .volume = q->uuid};
	int err;

	cl->note = keep_note;
	cl->note_ctx = q;
	q->plan = calloc(1, sizeof(*q->plan));
	err = q->plan ? volume_plan_look_up(q->plan, cl, &o) : cluster_fail_memory(cl);
	if (err)
		return err;
	q->is_replaced = !uuid_equal(&q->plan->v.uuid, &q->uuid);
	q->config = volume_plan_config(q->plan, &q->conf); /* it may read the settings */
	return 0;
}

static int query_name(const struct standby_query *q, struct cluster *cl)
{
	struct meta_volume v = {.uuid = q->uuid};

	memcpy(v.name, q->name, sizeof(v.name));
	return cluster_open(cl, false) ?: revision_check_name(cl, NULL, &v);
}

static int query_record(struct standby_query *q, struct cluster *cl)
{
	char name[XBD_NAME_MAX + 1];
	AUTO(meta_volume) v = {0};
	int err;

	if (cluster_open(cl, false))
		return -EAGAIN;
	memcpy(name, q->name, sizeof(name));
	if (q->kind == QUERY_EXISTENCE)
		(void)meta_follow_rename(cl->meta, &q->uuid, name);
	err = meta_volume_get(cl->meta, name, &v);
	q->is_replaced = !err && !uuid_equal(&v.uuid, &q->uuid);
	return err;
}

static void run_query(struct loop_call *call)
{
	struct standby_query *q = container_of(call, struct standby_query, call);
	struct cluster cl = {.conf = &q->conf, .stop_fd = call->stop_fd};

	if (q->kind == QUERY_PLAN)
		q->err = query_plan(q, &cl);
	else if (q->kind == QUERY_NAME)
		q->err = query_name(q, &cl);
	else
		q->err = query_record(q, &cl);
	memcpy(q->why, cl.why, sizeof(q->why));
	cluster_close(&cl);
}

static void destroy_query(struct loop_call *call)
{
	struct standby_query *q = container_of(call, struct standby_query, call);

	volume_plan_delete(q->plan);
	json_decref(q->notes);
	free(q);
}

struct standby_query *standby_query_start(struct volume *vol, enum standby_query_kind kind)
{
	struct standby_query *q = malloc(sizeof(*q));

	if (!q)
		return NULL;
	*q = (struct standby_query){{run_query, destroy_query, vol->task},
				    kind,
				    .conf = *vol->cfg->conf,
				    .uuid = vol->cfg->uuid};
	snprintf(q->name, sizeof(q->name), "%s", vol->cfg->volume);
	if (!loop_call_start(&vol->hub->calls, &q->call))
		return q;
	free(q);
	return NULL;
}

void volume_drop_query(struct volume *vol)
{
	if (vol->standby.query)
		loop_call_free(&vol->standby.query->call);
	vol->standby.query = NULL;
	handover_pause(&vol->handover, NULL, false);
}
