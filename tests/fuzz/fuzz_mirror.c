/* SPDX-License-Identifier: BSD-2-Clause */
/* Fuzzes the requests that the other site of a mirror sends. */
#include "ops/mirror/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct mirror_request r, again;
	char line[MIRROR_LINE_MAX];
	json_auto_t *o = NULL;
	size_t len;

	if (mirror_request_parse((const char *)data, size, &r))
		return 0;
	/* It becomes a record: it must be valid, grant no promotion, and name no command. */
	XBD_ASSERT(xbd_mirror_is_valid(&r.state) && r.state.role == XBD_ROLE_SECONDARY);
	XBD_ASSERT(!r.state.flags && !r.state.via[0]);
	o = mirror_request_encode(&r);
	len = json_dumpb(o, line, sizeof(line), JSON_COMPACT);
	XBD_ASSERT(len < sizeof(line) && !mirror_request_parse(line, len, &again));
	XBD_ASSERT(r.verb == again.verb && !memcmp(&r.state, &again.state, sizeof(r.state)));
	return 0;
}
