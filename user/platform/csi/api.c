/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/api.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "platform/csi/objects.h"
#include "sys/config/json_input.h"

#define TIMEOUT_S      15
#define LINE_MAX_BYTES 1024

static FILE *connect_proxy(const char *path)
{
	const struct timeval timeout = {.tv_sec = TIMEOUT_S};
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	FILE *stream = NULL;

	if (fd < 0)
		return NULL;
	snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
	if (!setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) &&
	    !setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) &&
	    !connect(fd, (struct sockaddr *)&address, sizeof(address)))
		stream = fdopen(fd, "r");
	if (!stream)
		close(fd);
	return stream;
}

/* With HTTP/1.0 the reply is not chunked, and ends with the connection. */
static bool send_request(int fd, const char *method, const char *path, const json_t *body)
{
	char *text = json_dumps(body, JSON_COMPACT);
	json_auto_t *request =
		json_sprintf("%s %s HTTP/1.0\r\nHost: localhost\r\nUser-Agent: xbd-csi\r\n"
			     "Content-Type: application/%sjson\r\nContent-Length: %zu\r\n\r\n%s",
			     method, path, strcmp(method, "PATCH") ? "" : "strategic-merge-patch+",
			     text ? strlen(text) : 0, text ?: "");
	size_t size = json_string_length(request);
	/* A DELETE without its body would have no preconditions. */
	bool is_whole = size && (text || !strcmp(method, "GET"));

	free(text);
	return is_whole &&
	       send(fd, json_string_value(request), size, MSG_NOSIGNAL) == (ssize_t)size;
}

/* Room for a list of all nodes, volumes or pods of a large cluster. */
static const struct json_limit reply_limit = {256u << 20, 4000000};

/* Returns the HTTP status, or 0. */
static long read_reply(FILE *stream, json_t **body)
{
	char line[LINE_MAX_BYTES];
	long status;

	if (!fgets(line, sizeof(line), stream))
		return 0;
	status = strtol(line + strcspn(line, " "), NULL, 10);
	while (strcmp(line, "\r\n"))
		if (!fgets(line, sizeof(line), stream))
			return 0;
	(void)json_read_stream(stream, reply_limit, JSON_ALLOW_NUL, body);
	return status;
}

int api_request(struct call *c, const char *method, json_t *body, json_t **reply,
		const char *path_fmt, ...)
{
	json_auto_t *sent = body, *received = NULL;
	FILE *stream = connect_proxy(c->settings->api);
	char path[LINE_MAX_BYTES];
	long status;
	va_list ap;

	if (!stream)
		return FAIL(c, GRPC_NOT_FOUND, "no controller pod runs on this host");
	va_start(ap, path_fmt);
	vsnprintf(path, sizeof(path), path_fmt, ap);
	va_end(ap);
	status = send_request(fileno(stream), method, path, sent) ? read_reply(stream, &received)
								  : 0;
	(void)fclose(stream);
	if (!received)
		return FAIL(c, GRPC_UNAVAILABLE,
			    "no reply from Kubernetes: see the log of the controller pod's "
			    "container \"api\"");
	if (status / 100 != 2)
		return FAIL(c,
			    IS_ANY(get_text(received, "reason"), "Conflict", "NotFound")
				    ? GRPC_ABORTED
				    : GRPC_UNAVAILABLE,
			    "%s %s: %s", method, path, get_text(received, "message"));
	if (reply)
		*reply = json_incref(received);
	return GRPC_OK;
}
