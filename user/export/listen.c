/* SPDX-License-Identifier: BSD-2-Clause */
/* Where NBD clients connect, and the URI that says so. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <arpa/inet.h>

#include "base/error.h"
#include "export/private.h"
#include "io/log.h"
#include "io/patience.h"

#define NBD_PORT 10809

int export_plan_clients(struct export *x, char *why, size_t why_size)
{
	const struct conf_export *c = &x->args->volume.conf->export;
	socklen_t len;
	int err, n = 0;

	if (c->tcp[0]) {
		err = text_addr(c->tcp, NBD_PORT, &x->tcp, &len, why, why_size);
		if (err)
			return err;
	}
	if (c->unix_socket[0])
		n = snprintf(x->unix_path, sizeof(x->unix_path), "%s", c->unix_socket);
	else if (!c->tcp[0])
		n = snprintf(x->unix_path, sizeof(x->unix_path), "%s/%s.nbd",
			     x->args->volume.conf->run_dir, x->args->volume.volume);
	if (n < 0 || n >= ADMIN_PATH_MAX)
		return text_why(why, why_size, -ENAMETOOLONG,
				"%s: the path of a Unix socket has at most %d characters",
				x->unix_path, ADMIN_PATH_MAX - 1);
	return client_access_plan(&x->clients, c, c->tcp[0] ? &x->tcp : NULL,
				  x->unix_path[0] ? x->unix_path : NULL, why, why_size);
}

static void submit_request(void *ctx, struct co_req *req)
{
	struct export *x = ctx;

	volume_submit(&x->vol, req);
}

static bool is_allowed(void *ctx, const struct sockaddr *peer)
{
	const struct export *x = ctx;

	return client_access_allows(&x->clients, peer);
}

static void log_report(void *ctx, const char *text)
{
	log_warn("NBD: %s", text);
}

static void set_port(struct sockaddr_storage *a, uint16_t port)
{
	if (a->ss_family == AF_INET6)
		((struct sockaddr_in6 *)a)->sin6_port = htons(port);
	else
		((struct sockaddr_in *)a)->sin_port = htons(port);
}

int export_listen(struct export *x, char *why)
{
	const struct volume_config *a = x->vol.cfg;
	const struct conf_export *c = &a->conf->export;
	const struct nbd_backend backend = {
		.ctx = x, .submit = submit_request, .admit = is_allowed, .report = log_report};
	struct nbd_server_config cfg = {
		.export = {.name = x->name, .size = a->size, .read_only = a->read_only},
		.unix_path = x->unix_path[0] ? x->unix_path : NULL,
		.unix_access = &x->clients.socket,
		.tcp = x->tcp.ss_family ? &x->tcp : NULL,
		.credentials = x->clients.credentials,
		.tcp_tls = x->clients.tls_required,
		.tcp_insecure = c->tcp_without_tls,
		.conns_max = c->connections_max,
		.handshake_ms = c->handshake_ms,
		.accepts_later = true,
	};
	unsigned tries = 0;
	int err;

	do
		err = nbd_server_open(&x->nbd, &x->daemon.loop, &cfg, &backend, why);
	while (patience(err, &tries));
	if (err)
		return err;
	if (x->tcp.ss_family) {
		set_port(&x->tcp, nbd_server_port(x->nbd));
		text_addr_format((const struct sockaddr *)&x->tcp, x->tcp_text,
				 sizeof(x->tcp_text));
	}
	return 0;
}

/* Append text. Characters that have a meaning in a URI are escaped. */
static size_t append_escaped(char *buf, size_t size, size_t at, const char *text)
{
	static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
				    "0123456789-._~/";

	for (; *text && at + 4 < size; text++) {
		if (strchr(plain, *text))
			buf[at++] = *text;
		else
			at += (size_t)snprintf(buf + at, size - at, "%%%02X", (unsigned char)*text);
	}
	buf[at] = '\0';
	return at;
}

/* The URI of the first address. */
static void format_uri(const struct export *x, char *buf, size_t size)
{
	size_t at;

	if (x->unix_path[0]) {
		at = (size_t)snprintf(buf, size, "nbd+unix:///");
		at = append_escaped(buf, size, at, x->name);
		at += (size_t)snprintf(buf + at, size - at, "?socket=");
		append_escaped(buf, size, at, x->unix_path);
	} else {
		at = (size_t)snprintf(buf, size, "nbd%s://%s/", x->clients.credentials ? "s" : "",
				      x->tcp_text);
		append_escaped(buf, size, at, x->name);
	}
}

void export_admit_clients(struct export *x)
{
	char uri[EXPORT_URI_MAX];

	nbd_server_accept(x->nbd);
	format_uri(x, uri, sizeof(uri));
	log_ready(uri);
}
