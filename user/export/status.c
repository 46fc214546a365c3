/* SPDX-License-Identifier: BSD-2-Clause */
/* What the exporting process adds to the answers on its control socket: NBD clients. */
#include "export/private.h"

#include <stdio.h>
#include <time.h>

#include "admin/json.h"
#include "io/log.h"

static void add_address(json_t *list, const char *address, const char *access)
{
	json_array_append_new(list, json_pack("{s:s, s:s}", "address", address, "access", access));
}

/* Where clients connect, and which of them may. */
static json_t *access_json(const struct export *x)
{
	char address[sizeof(x->unix_path) + 16], access[1024];
	int days = client_access_days_left(&x->clients);
	json_t *j = json_array();

	if (x->standby.role == EXPORT_OPENS)
		return j;
	if (x->unix_path[0]) {
		snprintf(address, sizeof(address), "unix:%s", x->unix_path);
		client_access_unix_text(&x->clients, access, sizeof(access));
		add_address(j, address, access);
	}
	if (x->tcp.ss_family) {
		snprintf(address, sizeof(address), "tcp:%s", x->tcp_text);
		client_access_tcp_text(&x->clients, access, sizeof(access));
		add_address(j, address, access);
		if (days >= 0)
			json_object_set_new(json_array_get(j, json_array_size(j) - 1),
					    "certificate_days", json_integer(days));
	}
	return j;
}

/* Reloads changed files first: a bad one has to show before the next client connects. */
static json_t *tls_json(struct nbd_credentials *credentials)
{
	json_t *files = json_array();
	int64_t now = time(NULL);
	char text[NBD_WHY + 80];
	const char *error;

	if (nbd_credentials_renew(credentials, text, sizeof(text)))
		log_warn("NBD: %s", text);
	for (unsigned i = 0; i < TLS_FILES; i++) {
		struct tls_expiry e = nbd_credentials_expiry(credentials, i);

		if (e.at)
			json_array_append_new(files, json_pack("{s:s, s:I, s:b}", "file",
							       tls_file_names[i], "seconds",
							       (json_int_t)(e.at - now), "renew",
							       now >= e.renew_at));
	}
	error = nbd_credentials_error(credentials);
	return json_pack("{s:b, s:o*, s:o}", "usable", !error, "error", json_string(error), "files",
			 files);
}

static json_t *listen_json(const struct export *x)
{
	char text[sizeof(x->unix_path) + 16];
	json_t *j = json_array();

	if (x->standby.role == EXPORT_OPENS)
		return j;
	if (x->unix_path[0]) {
		snprintf(text, sizeof(text), "unix:%s", x->unix_path);
		json_array_append_new(j, json_string(text));
	}
	if (x->tcp.ss_family) {
		snprintf(text, sizeof(text), "tcp:%s", x->tcp_text);
		json_array_append_new(j, json_string(text));
	}
	return j;
}

void export_add_status(void *ctx, json_t *answer)
{
	struct export *x = ctx;
	unsigned clients = x->nbd ? nbd_server_conns(x->nbd) : 0;
	char backend[NBD_BACKEND_MAX];

	export_format_backend(x, backend, sizeof(backend));
	json_object_set_new(answer, "clients", json_integer(clients));
	json_object_set_new(answer, "listen", listen_json(x));
	json_object_set_new(answer, "export_name", json_string(x->name));
	json_object_set_new(answer, "backend", json_string(backend));
	if (x->clients.credentials)
		json_object_set_new(answer, "tls", tls_json(x->clients.credentials));
	json_object_set_new(answer, "access", access_json(x));
}

static json_t *nbd_json(const struct export *x)
{
	const struct nbd_counters none = {0}, *c = x->nbd ? nbd_server_counters(x->nbd) : &none;
	json_t *j = json_object();

#define X(name, text) json_object_set_new(j, #name, json_integer((json_int_t)c->name));
	NBD_COUNTERS(X)
#undef X
	return j;
}

static json_t *latency_json(const struct export *x)
{
	json_t *j = admin_json_latency();

	if (x->nbd) {
		const struct nbd_latencies *l = nbd_server_latencies(x->nbd);

		admin_json_add_latencies(j, "whole", &l->whole);
		admin_json_add_latencies(j, "replicas", &l->replicas);
	}
	return j;
}

void export_add_stats(void *ctx, json_t *answer)
{
	json_object_set_new(answer, "nbd", nbd_json(ctx));
	json_object_set_new(answer, "latency", latency_json(ctx));
}
