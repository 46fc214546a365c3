/* SPDX-License-Identifier: BSD-2-Clause */
/* The controller's methods for existing volumes, and capacity. */
#include "platform/csi/methods.h"
#include "platform/csi/parameters.h"
#include "platform/csi/reconcile.h"
#include "platform/csi/volumes.h"

#define SHARED_NODES_MAX 2u /* the source and the target of a migration */

static int lock_volume(struct call *c, const char *id, json_t **info)
{
	*info = NULL;
	return REQUIRE(c, *id, "volume_id")
		       ?: call_lock(c, "controller", id)
		       ?: volume_get(c, id, info);
}

static bool is_round(const json_t *snapshot)
{
	return json_is_true(json_object_get(snapshot, "round"));
}

/*
 * Removes what abandoned clones have left. A mirror's snapshots go with the volume. With any other
 * snapshot, nothing may be changed.
 */
static int release_snapshots(struct call *c, const char *id, bool *has_rounds)
{
	json_t *list;
	int code = snapshots_get(c, id, &list);

	for (size_t i = 0; !code && i < json_array_size(list); i++) {
		const char *name = get_text(json_array_get(list, i), "name");

		if (!name_is_clone_source(name) && !is_round(json_array_get(list, i)))
			return FAIL(c, GRPC_FAILED_PRECONDITION,
				    "volume %s has the snapshot %s: delete that first", id, name);
	}
	for (size_t i = 0; !code && i < json_array_size(list); i++)
		if (is_round(json_array_get(list, i)))
			*has_rounds = true;
		else
			code = snapshot_remove(c, id, get_text(json_array_get(list, i), "name"));
	return code;
}

/*
 * Kubernetes detaches a volume from a dead node only after it has given that node up. xbd reports
 * the missing close last, so --force then overrides no other refusal. option may be NULL.
 */
static int delete_detached(struct call *c, const char *id, const char *option)
{
	int code = run_xbd(c, NULL, WORDS("volume", "delete", id, option));

	if (!code || strcmp(c->xbd_code, "OWNER_SILENT"))
		return code;
	return run_xbd(c, NULL, WORDS("volume", "delete", id, "--force", option));
}

int controller_delete(struct call *c)
{
	const char *id = ((const Csi__Id *)c->request)->id;
	bool has_rounds = false;
	json_t *info = NULL;
	int code = REQUIRE(c, *id, "volume_id") ?: call_lock(c, "controller", id);

	code = code ?: run_await_slot(c) ?: volume_get(c, id, &info);
	if (code)
		return code == GRPC_NOT_FOUND ? GRPC_OK : code;
	if (volume_count_attached(info))
		reconcile_volume(c, id, info, true);
	if (volume_count_attached(info))
		return FAIL(c, GRPC_FAILED_PRECONDITION, "volume %s is attached to node %s", id,
			    volume_attached_host(info));
	code = release_snapshots(c, id, &has_rounds);
	/* An interrupted deletion has no snapshots to list, and xbd checks for them too. */
	if (!code || code == GRPC_UNAVAILABLE)
		code = delete_detached(c, id, has_rounds ? "--with-snapshots" : NULL);
	/* What is missing may be another volume, such as a parent. The next call finds out. */
	return code == GRPC_NOT_FOUND ? GRPC_UNAVAILABLE : code;
}

int controller_attach(struct call *c)
{
	const Csi__Attach *r = c->request;
	const char *host = name_of_node_id(r->node_id);
	json_t *info = NULL;
	int code = REQUIRE(c, *r->node_id, "node_id")
			   ?: capability_check(c, r->volume_capability)
			   ?: lock_volume(c, r->volume_id, &info);

	if (code)
		return code;
	if (!host)
		return FAIL(c, GRPC_NOT_FOUND, "no node \"%s\"", r->node_id);
	if (volume_count_attached(info) && !volume_is_attached(info, host))
		reconcile_volume(c, r->volume_id, info, false);
	if (volume_is_attached(info, host))
		return GRPC_OK;
	if (capability_is_shared(r->volume_capability) &&
	    volume_count_attached(info) >= SHARED_NODES_MAX)
		return FAIL(c, GRPC_FAILED_PRECONDITION,
			    "volume %s is attached to two nodes already: ReadWriteMany is only for "
			    "live migration",
			    r->volume_id);
	if (!capability_is_shared(r->volume_capability) && volume_count_attached(info))
		return FAIL(c, GRPC_FAILED_PRECONDITION,
			    "volume %s is attached to node " NODE_ID_PREFIX "%s", r->volume_id,
			    volume_attached_host(info));
	return volume_change_hosts(c, r->volume_id, info, NULL, host);
}

int controller_detach(struct call *c)
{
	const Csi__Detach *r = c->request;
	const char *host = name_of_node_id(r->node_id);
	json_t *info;
	int code = lock_volume(c, r->volume_id, &info);

	if (!code && (!*r->node_id || (host && volume_is_attached(info, host))))
		code = volume_change_hosts(c, r->volume_id, info, host ?: "", NULL);
	return code == GRPC_NOT_FOUND ? GRPC_OK : code;
}

/* Parameters are not confirmed, which tells the caller that they were not checked. */
int controller_validate(struct call *c)
{
	const Csi__Validate *r = c->request;
	Csi__ValidateReply reply = CSI__VALIDATE_REPLY__INIT;
	Csi__Confirmed confirmed = CSI__CONFIRMED__INIT;
	json_t *info;
	int code = REQUIRE(c, *r->volume_id, "volume_id")
			   ?: REQUIRE(c, r->n_volume_capabilities, "volume_capabilities")
			   ?: volume_get(c, r->volume_id, &info);

	if (code)
		return code;
	confirmed.volume_capabilities = r->volume_capabilities;
	confirmed.n_volume_capabilities = r->n_volume_capabilities;
	if (capabilities_check(c, r->volume_capabilities, r->n_volume_capabilities))
		reply.message = c->why;
	else
		reply.confirmed = &confirmed;
	return call_reply(c, &reply.base);
}

int controller_get_capacity(struct call *c)
{
	const Csi__Capacity *r = c->request;
	Csi__Number reply = CSI__NUMBER__INIT;
	struct parameters p;
	json_t *df = NULL, *usable;
	int code = parameters_parse(c, r->parameters, r->n_parameters, &p)
			   ?: run_xbd(c, &df, WORDS("df", p.class ? "--class" : NULL, p.class));

	if (code)
		return code;
	if (capabilities_check(c, r->volume_capabilities, r->n_volume_capabilities))
		return call_reply(c, &reply.base);
	usable = json_object_get(df, "usable");
	reply.value =
		get_number(json_array_get(usable, (p.replicas ?: DEFAULT_REPLICAS) - 1), "free");
	return call_reply(c, &reply.base);
}

int controller_expand(struct call *c)
{
	const Csi__Expand *r = c->request;
	Csi__ExpandReply reply = CSI__EXPAND_REPLY__INIT;
	json_t *info = NULL;
	char size[24];
	int code = REQUIRE(c, r->capacity_range, "capacity_range")
			   ?: lock_volume(c, r->volume_id, &info)
			   ?: range_choose(c, r->capacity_range, get_number(info, "size"),
					   &reply.capacity_bytes);

	if (code)
		return code;
	snprintf(size, sizeof(size), "%lld", (long long)reply.capacity_bytes);
	reply.node_expansion_required = true;
	return run_xbd(c, NULL,
		       WORDS("volume", "resize", r->volume_id, "--size", size,
			     get_flag(info, "thin") ? "--thin" : NULL))
		       ?: call_reply(c, &reply.base);
}

/* Only INVALID_ARGUMENT lets the user return a claim to its former attributes class. */
static bool is_infeasible(const struct call *c)
{
	static const char *const codes[] = {"INVALID", "NO_SPACE", "TOO_LARGE", "TOO_MANY",
					    "UNSAFE"};

	for (size_t i = 0; i < COUNT(codes); i++)
		if (!strcmp(c->xbd_code, codes[i]))
			return true;
	return false;
}

/* A change of the replicas may outlast the call, so it does not keep others from the volume. */
int controller_modify(struct call *c)
{
	const Csi__Modify *r = c->request;
	const char *words[WORDS_MAX] = {"volume", "set", r->volume_id};
	struct parameters p = {0};
	json_t *info = NULL;
	int code = parameters_add_mutable(c, r->mutable_parameters, r->n_mutable_parameters, &p);
	unsigned n = 3;

	code = code ?: REQUIRE(c, *r->volume_id, "volume_id");
	code = code ?: call_lock(c, "modify", r->volume_id) ?: volume_get(c, r->volume_id, &info);
	if (code)
		return code;
	for (size_t i = 0; i < r->n_mutable_parameters && n + 2 < WORDS_MAX; i++) {
		words[n++] = parameter_name_option(r->mutable_parameters[i]->key);
		words[n++] = r->mutable_parameters[i]->value;
	}
	code = n > 3 ? run_xbd(c, NULL, words) : GRPC_OK;
	return code && is_infeasible(c) ? GRPC_INVALID_ARGUMENT : code;
}

int controller_get_volume(struct call *c)
{
	char *id = ((const Csi__Id *)c->request)->id;
	Csi__VolumeStatus status = CSI__VOLUME_STATUS__INIT;
	Csi__VolumeReply reply = CSI__VOLUME_REPLY__INIT;
	Csi__Volume volume = CSI__VOLUME__INIT;
	Csi__Condition condition;
	json_t *info = NULL;
	int code = REQUIRE(c, *id, "volume_id") ?: volume_get(c, id, &info);

	if (code)
		return code;
	condition = volume_condition(info);
	status.volume_condition = &condition;
	volume.volume_id = id;
	volume.topology = host_topology();
	volume.capacity_bytes = get_number(info, "size");
	reply.volume = &volume;
	reply.status = &status;
	return call_reply(c, &reply.base);
}
