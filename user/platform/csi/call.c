/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/call.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/error.h"

void call_explain(struct call *c, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)text_vwhy(c->why, sizeof(c->why), 0, fmt, ap);
	va_end(ap);
}

int call_fail_errno(struct call *c, const char *action, const char *object)
{
	return FAIL(c, GRPC_INTERNAL, "cannot %s %s: %s", action, object, strerror(errno));
}

int call_reply(struct call *c, const ProtobufCMessage *message)
{
	c->reply = malloc(protobuf_c_message_get_packed_size(message) + 1);
	if (!c->reply)
		return FAIL(c, GRPC_RESOURCE_EXHAUSTED, "out of memory");
	c->reply_size = protobuf_c_message_pack(message, c->reply);
	return GRPC_OK;
}

int call_lock(struct call *c, const char *kind, const char *name)
{
	struct flock byte = {
		.l_type = F_WRLCK, .l_start = crc32c(0, name, strlen(name)), .l_len = 1};
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/%s.lock", c->settings->state_dir, kind);
	/* NOLINTNEXTLINE(android-cloexec-open): programs inherit the lock */
	fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW, 0600);
	if (fd < 0)
		return call_fail_errno(c, "open", path);
	if (!fcntl(fd, F_OFD_SETLK, &byte))
		return GRPC_OK;
	return errno == EAGAIN ? FAIL(c, GRPC_ABORTED, "another operation on %s is running", name)
			       : call_fail_errno(c, "lock", path);
}
