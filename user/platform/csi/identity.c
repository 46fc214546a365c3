/* SPDX-License-Identifier: BSD-2-Clause */
/* What the driver reports about itself, to the sidecars and to the kubelet. */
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

/* If `expansion` is not 0, it follows the types as one more capability. */
static int reply_features(struct call *c, const int *types, size_t n, int expansion)
{
	Csi__Feature features[FEATURES_MAX], *list[FEATURES_MAX];
	Csi__Features reply = CSI__FEATURES__INIT;
	Csi__Number numbers[FEATURES_MAX];

	reply.capabilities = list;
	reply.n_capabilities = n + !!expansion;
	XBD_ASSERT(reply.n_capabilities <= FEATURES_MAX);
	for (size_t i = 0; i < reply.n_capabilities; i++) {
		csi__number__init(&numbers[i]);
		csi__feature__init(&features[i]);
		numbers[i].value = i < n ? types[i] : expansion;
		*(i < n ? &features[i].type : &features[i].volume_expansion) = &numbers[i];
		list[i] = &features[i];
	}
	return call_reply(c, &reply.base);
}

int identity_get_capabilities(struct call *c)
{
	static const int types[] = {PLUGIN_CONTROLLER_SERVICE};

	return reply_features(c, types, COUNT(types), PLUGIN_EXPANSION_ONLINE);
}

int controller_get_capabilities(struct call *c)
{
	static const int types[] = {
		CONTROLLER_CREATE_DELETE_VOLUME, CONTROLLER_PUBLISH_UNPUBLISH_VOLUME,
		CONTROLLER_GET_CAPACITY,	 CONTROLLER_CREATE_DELETE_SNAPSHOT,
		CONTROLLER_LIST_SNAPSHOTS,	 CONTROLLER_CLONE_VOLUME,
		CONTROLLER_EXPAND_VOLUME,	 CONTROLLER_VOLUME_CONDITION,
		CONTROLLER_GET_VOLUME,		 CONTROLLER_SINGLE_NODE_MULTI_WRITER};

	return reply_features(c, types, COUNT(types), 0);
}

int node_get_capabilities(struct call *c)
{
	static const int types[] = {NODE_STAGE_UNSTAGE_VOLUME, NODE_GET_VOLUME_STATS,
				    NODE_EXPAND_VOLUME, NODE_VOLUME_CONDITION,
				    NODE_SINGLE_NODE_MULTI_WRITER};

	return reply_features(c, types, COUNT(types), 0);
}

/* Checks the host's installation, and not the cluster, which a restart would not repair. */
int identity_probe(struct call *c)
{
	Csi__ProbeReply reply = CSI__PROBE_REPLY__INIT;
	Csi__Number ready = CSI__NUMBER__INIT;

	if (run_xbd(c, NULL, WORDS("config", "show")))
		return GRPC_FAILED_PRECONDITION;
	ready.value = true;
	reply.ready = &ready;
	return call_reply(c, &reply.base);
}

int node_get_info(struct call *c)
{
	char id[sizeof(NODE_ID_PREFIX) + XBD_NAME_MAX];
	Csi__Id reply = CSI__ID__INIT;
	struct name host;
	int code = host_get_name(c, &host);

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
