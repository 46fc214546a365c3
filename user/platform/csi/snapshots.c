/* SPDX-License-Identifier: BSD-2-Clause */
/* The controller's methods for snapshots. A snapshot's ID is VOLUME@NAME. */
#include <stdlib.h>

#include "sys/config/text.h"
#include "platform/csi/methods.h"
#include "platform/csi/parameters.h"
#include "platform/csi/volumes.h"

struct entry {
	Csi__SnapshotReply message;
	Csi__Snapshot snapshot;
	Csi__Number time;
	char id[SNAPSHOT_ID_MAX];
};

static void fill_entry(struct entry *e, const json_t *listed)
{
	const char *state = get_text(listed, "state");

	*e = (struct entry){CSI__SNAPSHOT_REPLY__INIT, CSI__SNAPSHOT__INIT, CSI__NUMBER__INIT};
	snprintf(e->id, sizeof(e->id), "%s@%s", get_text(listed, "volume"),
		 get_text(listed, "name"));
	e->time.value = get_number(listed, "created");
	e->snapshot.snapshot_id = e->id;
	e->snapshot.source_volume_id = (char *)get_text(listed, "volume");
	e->snapshot.size_bytes = get_number(listed, "size");
	e->snapshot.creation_time = &e->time;
	e->snapshot.ready_to_use = !strcmp(state, "complete") || !strcmp(state, "degraded");
	e->message.snapshot = &e->snapshot;
}

/* Volumes that cannot be read are skipped: they must not prevent snapshots of the others. */
static int check_name_is_free(struct call *c, const char *name, const char *volume)
{
	json_t *all, *other;
	int code = run_xbd(c, &all, WORDS("snapshot", "list"));

	other = snapshots_find(json_object_get(all, "snapshots"), name);
	if (other && strcmp(get_text(other, "volume"), volume))
		return FAIL(c, GRPC_ALREADY_EXISTS, "snapshot %s exists for volume %s", name,
			    get_text(other, "volume"));
	return all ? GRPC_OK : code;
}

static int take_snapshot(struct call *c, const char *volume, const char *name, json_t **list)
{
	char id[SNAPSHOT_ID_MAX];
	int code = snapshots_get(c, volume, list);

	if (code || snapshots_find(*list, name))
		return code;
	snprintf(id, sizeof(id), "%s@%s", volume, name);
	return check_name_is_free(c, name, volume)
		       ?: snapshot_take(c, volume, id)
		       ?: snapshots_get(c, volume, list);
}

int controller_create_snapshot(struct call *c)
{
	const Csi__TakeSnapshot *r = c->request;
	struct name name = name_map(r->name);
	json_t *list = NULL, *listed;
	struct entry e;
	int code = REQUIRE(c, *r->name, "name")
			   ?: REQUIRE(c, *r->source_volume_id, "source_volume_id");

	for (size_t i = 0; i < r->n_parameters; i++)
		if (!parameter_is_foreign(r->parameters[i]->key))
			return FAIL(c, GRPC_INVALID_ARGUMENT, "parameter %s: snapshots have none",
				    r->parameters[i]->key);
	code = code ?: call_lock(c, "snapshot", name.text);
	code = code ?: take_snapshot(c, r->source_volume_id, name.text, &list);
	if (code)
		return code;
	listed = snapshots_find(list, name.text);
	if (!listed)
		return FAIL(c, GRPC_UNAVAILABLE, "snapshot %s is not listed yet", name.text);
	fill_entry(&e, listed);
	return call_reply(c, &e.message.base);
}

int controller_delete_snapshot(struct call *c)
{
	const char *id = ((const Csi__Id *)c->request)->id;
	struct name volume, name;

	if (!name_split(id, &volume, &name))
		return REQUIRE(c, *id, "snapshot_id");
	return call_lock(c, "snapshot", name.text) ?: snapshot_remove(c, volume.text, name.text);
}

static int select_snapshots(struct call *c, const Csi__ListSnapshots *r, json_t *selected)
{
	struct name volume = {""}, name = {""};
	const char *source = r->source_volume_id;
	json_t *all = NULL, *list = NULL;
	int code;

	if (*r->snapshot_id) {
		if (!name_split(r->snapshot_id, &volume, &name) ||
		    (*source && strcmp(source, volume.text)))
			return GRPC_OK;
		source = volume.text;
	}
	code = *source ? snapshots_get(c, source, &list)
		       : run_xbd(c, &all, WORDS("snapshot", "list"));
	list = list ?: json_object_get(all, "snapshots");
	for (size_t i = 0; !code && i < json_array_size(list); i++) {
		json_t *listed = json_array_get(list, i);
		const char *text = get_text(listed, "name");

		if (!name_is_clone_source(text) && (!*name.text || !strcmp(text, name.text)) &&
		    json_array_append(selected, listed))
			code = FAIL(c, GRPC_RESOURCE_EXHAUSTED, "out of memory");
	}
	return code == GRPC_NOT_FOUND && *source ? GRPC_OK : code;
}

static int reply_page(struct call *c, const json_t *selected, size_t first, size_t n)
{
	Csi__SnapshotList reply = CSI__SNAPSHOT_LIST__INIT;
	Csi__SnapshotReply **list = calloc(n + 1, sizeof(Csi__SnapshotReply *));
	struct entry *entries = calloc(n + 1, sizeof(*entries));
	char token[24] = "";
	int code;

	for (size_t i = 0; list && entries && i < n; i++) {
		fill_entry(&entries[i], json_array_get(selected, first + i));
		list[i] = &entries[i].message;
	}
	if (first + n < json_array_size(selected))
		snprintf(token, sizeof(token), "%zu", first + n);
	reply.entries = list;
	reply.n_entries = n;
	reply.next_token = token;
	code = list && entries ? call_reply(c, &reply.base)
			       : FAIL(c, GRPC_RESOURCE_EXHAUSTED, "out of memory");
	free(entries);
	free(list);
	return code;
}

int controller_list_snapshots(struct call *c)
{
	const Csi__ListSnapshots *r = c->request;
	json_t *selected = json_array();
	int code = select_snapshots(c, r, selected);
	size_t n = json_array_size(selected);
	uint64_t first = 0;

	if (r->max_entries < 0)
		return FAIL(c, GRPC_INVALID_ARGUMENT, "max_entries is negative");
	if (code)
		return code;
	if (*r->starting_token && text_number(r->starting_token, 0, n, &first, NULL, 0))
		return FAIL(c, GRPC_ABORTED, "starting_token is not valid: list from the start");
	n -= first;
	return reply_page(c, selected, first,
			  r->max_entries && (size_t)r->max_entries < n ? (size_t)r->max_entries
								       : n);
}
