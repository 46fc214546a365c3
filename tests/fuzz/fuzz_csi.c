/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes what xbd-csi does with a request before it acts. The input is used twice: as the bytes of
 * a connection, and as a message of every request type.
 */
#include "base/minmax.h"
#include "platform/csi/methods.h"
#include "platform/csi/mount_options.h"
#include "platform/csi/names.h"
#include "platform/csi/parameters.h"
#include "platform/csi/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const ProtobufCMessageDescriptor *const types[] = {
#define X(path, type, function) &csi__##type##__descriptor,
	METHODS(X)
#undef X
};

static void check_creation(const Csi__Create *r)
{
	struct name volume, snapshot;
	struct parameters p;
	struct call c = {0};
	int64_t size;

	XBD_ASSERT(strlen(r->name) <= REQUEST_STRING_MAX && name_is_valid(name_map(r->name).text));
	if (name_split(r->name, &volume, &snapshot))
		XBD_ASSERT(name_is_valid(volume.text) && name_is_valid(snapshot.text));
	if (!parameters_parse(&c, r->parameters, r->n_parameters, &p))
		XBD_ASSERT(p.replicas <= XBD_REPLICAS_MAX);
	if (capabilities_check(&c, r->volume_capabilities, r->n_volume_capabilities))
		XBD_ASSERT(*c.why);
	else if (r->n_volume_capabilities)
		(void)mount_wants_read_only(r->volume_capabilities[0]);
	if (!range_choose_new(&c, r, &size))
		XBD_ASSERT(size > 0 && !(size % XBD_BLOCK_SIZE) &&
			   range_contains(r->capacity_range, size));
}

static void parse_as_all_types(const uint8_t *data, size_t size)
{
	for (size_t i = 0; i < COUNT(types); i++) {
		const char *why;
		ProtobufCMessage *m = request_parse(types[i], data, size, &why);

		XBD_ASSERT(m ? protobuf_c_message_check(m) : why != NULL);
		if (m && types[i] == &csi__create__descriptor)
			check_creation((const Csi__Create *)m);
		protobuf_c_message_free_unpacked(m, NULL);
	}
}

/* Replies with the request, as a message or as an error, or leaves the call open. */
static void echo(void *ctx, const struct grpc_request *r)
{
	XBD_ASSERT(r->size <= GRPC_MESSAGE_MAX && strlen(r->path) < GRPC_PATH_MAX);
	parse_as_all_types(r->message, r->size);
	if (r->size % 3)
		grpc_reply(r->connection, r->stream, r->size % 3 == 1 ? GRPC_OK : GRPC_INTERNAL,
			   r->message, r->size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct grpc *g = grpc_new(echo, NULL);
	size_t step = size % 61 + 1;
	const uint8_t *out;
	ssize_t n = 0;

	XBD_ASSERT(g);
	parse_as_all_types(data, size);
	for (size_t at = 0; at < size && !n; at += step) {
		if (!grpc_receive(g, data + at, min_u64(step, size - at)))
			break;
		while ((n = grpc_pending(g, &out)) > 0)
			grpc_sent(g, (size_t)(n + 1) / 2);
	}
	grpc_free(g);
	return 0;
}
