/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/api.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "platform/csi/objects.h"
#include "sys/config/json_input.h"

#define TIMEOUT_S      15
#define LINE_MAX_BYTES 4096
#define TOKEN_MAX      3072
#define PAGE_ITEMS     250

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

/* Room for a page of large objects. */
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
			    IS_ANY(get_text(received, "reason"), "AlreadyExists", "Conflict",
				   "NotFound")
				    ? GRPC_ABORTED
				    : GRPC_UNAVAILABLE,
			    "%s %s: %s", method, path, get_text(received, "message"));
	if (reply)
		*reply = json_incref(received);
	return GRPC_OK;
}

/* False: it does not fit. */
static bool escape_token(const char *token, char out[TOKEN_MAX])
{
	size_t at = 0;

	for (*out = 0; *token && at + sizeof("%00") <= TOKEN_MAX; token++)
		at += (size_t)snprintf(out + at, TOKEN_MAX - at,
				       isalnum((unsigned char)*token) ? "%c" : "%%%02X",
				       (unsigned char)*token);
	return !*token;
}

int api_list(struct call *c, json_t **list, const char *collection, const char *query)
{
	json_auto_t *all = json_pack("{s:[]}", "items");
	char token[TOKEN_MAX] = "";

	do {
		json_auto_t *page = NULL;
		int code = API_GET(c, &page, "%s?limit=%d%s%s%s", collection, PAGE_ITEMS, query,
				   *token ? "&continue=" : "", token);

		if (code)
			return code;
		if (json_array_extend(AT(all, "items"), AT(page, "items")) ||
		    !escape_token(TEXT_AT(page, "metadata", "continue"), token))
			return FAIL(c, GRPC_UNAVAILABLE, "GET %s: the reply is no list",
				    collection);
	} while (*token);
	*list = json_incref(all);
	return GRPC_OK;
}

int api_post_warning(struct call *c, const struct api_warning *w)
{
	const char *space = get_text(w->subject, "namespace");
	json_t *subject = json_pack(
		"{s:s, s:s, s:s, s:s, s:s}", "apiVersion", "v1", "kind", w->kind, "namespace",
		space, "name", get_text(w->subject, "name"), "uid", get_text(w->subject, "uid"));
	time_t now = time(NULL);
	json_t *event;
	char date[32];

	(void)strftime(date, sizeof(date), "%FT%TZ", gmtime_r(&now, &(struct tm){0}));
	event = json_pack("{s:{s:s}, s:{s:s}, s:o, s:s, s:s, s:s, s:s, s:s}", "metadata",
			  w->name ? "name" : "generateName", w->name ?: "xbd-csi-", "source",
			  "component", DRIVER_NAME, "involvedObject", subject, "type", "Warning",
			  "reason", w->reason, "message", w->message, "firstTimestamp", date,
			  "lastTimestamp", date);
	return api_request(c, "POST", event, NULL, "/api/v1/namespaces/%s/events", space);
}
