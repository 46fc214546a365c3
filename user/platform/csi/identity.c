/* SPDX-License-Identifier: BSD-2-Clause */
/* What the driver reports about itself, to the sidecars and to the kubelet. */
#include "base/version.h"
#include "platform/csi/drain.h"
#include "platform/csi/methods.h"
#include "platform/csi/volumes.h"

#define FEATURES_MAX 16u

int identity_get_info(struct call *c)
{
	Csi__PluginInfo info = CSI__PLUGIN_INFO__INIT;

	info.name = DRIVER_NAME;
	info.vendor_version = XBD_VERSION_TEXT;
	return call_reply(c, &info.base);
}

/* `expansion` points to the entry, if any, that is a kind of expansion instead of a service. */
static int reply_features(struct call *c, const int *types, size_t n, const int *expansion)
{
	Csi__Feature features[FEATURES_MAX], *list[FEATURES_MAX];
	Csi__Features reply = CSI__FEATURES__INIT;
	Csi__Number numbers[FEATURES_MAX];

	reply.capabilities = list;
	reply.n_capabilities = n;
	XBD_ASSERT(reply.n_capabilities <= FEATURES_MAX);
	for (size_t i = 0; i < reply.n_capabilities; i++) {
		csi__number__init(&numbers[i]);
		csi__feature__init(&features[i]);
		numbers[i].value = types[i];
		*(&types[i] != expansion ? &features[i].type : &features[i].volume_expansion) =
			&numbers[i];
		list[i] = &features[i];
	}
	return call_reply(c, &reply.base);
}

int identity_get_capabilities(struct call *c)
{
	static const int types[] = {PLUGIN_CONTROLLER_SERVICE, PLUGIN_EXPANSION_ONLINE,
				    PLUGIN_TOPOLOGY};

	return reply_features(c, types, COUNT(types), &types[1]);
}

int controller_get_capabilities(struct call *c)
{
	static const int types[] = {
		CONTROLLER_CREATE_DELETE_VOLUME, CONTROLLER_PUBLISH_UNPUBLISH_VOLUME,
		CONTROLLER_GET_CAPACITY,	 CONTROLLER_CREATE_DELETE_SNAPSHOT,
		CONTROLLER_LIST_SNAPSHOTS,	 CONTROLLER_CLONE_VOLUME,
		CONTROLLER_EXPAND_VOLUME,	 CONTROLLER_VOLUME_CONDITION,
		CONTROLLER_GET_VOLUME,		 CONTROLLER_SINGLE_NODE_MULTI_WRITER,
		CONTROLLER_MODIFY_VOLUME};

	return reply_features(c, types, COUNT(types), NULL);
}

int node_get_capabilities(struct call *c)
{
	static const int types[] = {NODE_STAGE_UNSTAGE_VOLUME, NODE_GET_VOLUME_STATS,
				    NODE_EXPAND_VOLUME, NODE_VOLUME_CONDITION,
				    NODE_SINGLE_NODE_MULTI_WRITER};

	return reply_features(c, types, COUNT(types), NULL);
}

/* A sidecar exits after an error, and stands for election only once the driver is ready. */
int identity_probe(struct call *c)
{
	Csi__ProbeReply reply = CSI__PROBE_REPLY__INIT;
	Csi__Number ready = CSI__NUMBER__INIT;
	json_t *status = NULL;

	if (run_xbd(c, NULL, WORDS("config", "show")))
		return GRPC_FAILED_PRECONDITION;
	(void)run_xbd(c, &status, WORDS("status"));
	ready.value = !drain_find_own_problem(status);
	reply.ready = &ready;
	return call_reply(c, &reply.base);
}

int node_get_info(struct call *c)
{
	char id[sizeof(NODE_ID_PREFIX) + XBD_NAME_MAX];
	Csi__NodeInfo reply = CSI__NODE_INFO__INIT;
	struct name host;
	int code = host_get_name(c, &host);

	reply.topology = host_topology();
	if (!code && reply.topology)
		code = host_check_member(c);
	if (code)
		return code;
	snprintf(id, sizeof(id), NODE_ID_PREFIX "%s", host.text);
	reply.id = id;
	return call_reply(c, &reply.base);
}

int registration_get_info(struct call *c)
{
	Csi__Registration reply = CSI__REGISTRATION__INIT;
	char *version = "1.0.0";

	reply.type = "CSIPlugin";
	reply.name = DRIVER_NAME;
	reply.endpoint = (char *)c->settings->endpoint;
	reply.supported_versions = &version;
	reply.n_supported_versions = 1;
	return call_reply(c, &reply.base);
}

int registration_notify(struct call *c)
{
	const Csi__RegistrationStatus *status = c->request;

	if (status->plugin_registered)
		fputs("xbd-csi: registered with the kubelet\n", stderr);
	else
		fprintf(stderr, "xbd-csi: the kubelet refused the driver: %s\n", status->error);
	return GRPC_OK;
}
