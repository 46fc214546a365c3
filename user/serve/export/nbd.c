/* SPDX-License-Identifier: BSD-2-Clause */
/* The NBD server as a front end of the export: its settings, its URI and its status. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "serve/export/client_access.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"
#include "serve/frontend/nbd/parking.h"
#include "sys/io/log.h"

#define NBD_PORT 10809

struct nbd_front {
	const struct frontend_args *args;
	struct nbd_server *nbd;	     /* NULL = not listening */
	const char *unix_path;	     /* "" = none */
	struct sockaddr_storage tcp; /* ss_family 0 = none */
	struct nbd_ticket ticket;    /* for the next status */
	char tcp_text[XBD_ADDR_TEXT];
	struct client_access clients;
};

static int create_front(void *state, const struct frontend_args *args)
{
	const struct conf_export *c = &args->conf->export;
	struct nbd_front *x = state;
	char why[CLIENT_ACCESS_WHY] = "";
	int err = *c->tcp ? text_addr(c->tcp, NBD_PORT, &x->tcp, NULL, why, sizeof(why)) : 0;

	x->args = args;
	x->unix_path = c->unix_socket;
	err = err ?: client_access_prepare(&x->clients, args, *c->tcp ? &x->tcp : NULL, why);
	return err && err != -EINPROGRESS ? log_failed(err, "NBD socket", why) : err;
}

static bool is_allowed(void *ctx, const struct sockaddr *peer)
{
	const struct nbd_front *x = ctx;

	return client_access_allows(&x->clients, peer);
}

static void log_report(void *ctx, const char *text)
{
	export_warn(export_of(((struct nbd_front *)ctx)->args), "NBD: %s", text);
}

static void recall_writer(void *ctx, const struct nbd_identity *id, struct blk_channel *ch)
{
	export_recall_writer(export_of(((struct nbd_front *)ctx)->args), id, ch);
}

static void remember_writer(void *ctx, const struct nbd_identity *id, enum nbd_writer writer)
{
	export_remember_writer(export_of(((struct nbd_front *)ctx)->args), id, writer);
}

static void note_departure(void *ctx, const struct nbd_identity *id, const struct blk_channel *ch,
			   enum blk_departure_kind kind)
{
	export_note_departure(export_of(((struct nbd_front *)ctx)->args), id, ch, kind);
}

static const struct nbd_writer_ops writer_ops = {recall_writer, remember_writer, note_departure};

static int open_server(void *state)
{
	struct nbd_front *x = state;
	const struct conf_export *c = &x->args->conf->export;
	struct nbd_server_config cfg = {
		.export = {.name = x->args->name},
		.callbacks = {.ctx = x, .admit = is_allowed, .report = log_report},
		.tcp = x->tcp.ss_family ? &x->tcp : NULL,
		.credentials = x->clients.credentials,
		.calls = x->args->calls,
		.tcp_tls = x->clients.tls_required,
		.tcp_insecure = c->tcp_without_tls,
		.conns_max = c->connections_max,
		.handshake_ms = c->handshake_ms,
		.task = x->args->task,
		/* In the host's service, a snapshot's clients come from the socket of its volume.
		 */
		.requires_name =
			!export_of(x->args)->worker->cfg.pins && strchr(x->args->name, '@'),
	};
	char why[NBD_WHY];
	int err;

	if (x->nbd)
		return 0;
	if (!blk_is_read_only(x->args->blk))
		cfg.callbacks.writers = &writer_ops;
	err = nbd_server_open(&x->nbd, x->args->loop, x->args->blk, &cfg, why);
	if (err)
		return frontend_listen_failed(x->args, err, "cannot listen for NBD clients", why);
	if (x->tcp.ss_family) {
		addr_set_port(&x->tcp, nbd_server_port(x->nbd));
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
static void format_uri(const struct nbd_front *x, char *buf, size_t size)
{
	size_t at;

	if (x->unix_path[0]) {
		at = (size_t)snprintf(buf, size, "nbd+unix:///");
		at = append_escaped(buf, size, at, x->args->name);
		at += (size_t)snprintf(buf + at, size - at, "?socket=");
		append_escaped(buf, size, at, x->unix_path);
	} else {
		at = (size_t)snprintf(buf, size, "nbd%s://%s/", x->clients.credentials ? "s" : "",
				      x->tcp_text);
		append_escaped(buf, size, at, x->args->name);
	}
}

static void accept_clients(void *state, char *uri, size_t size)
{
	struct nbd_front *x = state;

	nbd_server_accept(x->nbd);
	format_uri(x, uri, size);
}

static void verify_writers(void *state)
{
	struct nbd_front *x = state;

	if (x->nbd)
		nbd_server_verify_writers(x->nbd);
}

static void run_server(void *state)
{
	struct nbd_front *x = state;

	if (x->nbd)
		nbd_server_run(x->nbd);
}

static bool has_work(const void *state)
{
	const struct nbd_front *x = state;

	return x->nbd && nbd_server_has_work(x->nbd);
}

static bool drain_server(void *state)
{
	struct nbd_front *x = state;

	if (x->nbd)
		nbd_server_shutdown(x->nbd);
	return !x->nbd || nbd_server_is_drained(x->nbd);
}

static bool pause_server(void *state, bool is_paused)
{
	return nbd_server_pause(((struct nbd_front *)state)->nbd, is_paused);
}

static void park_clients(void *state, struct parcel *p, json_t *entries)
{
	nbd_server_park(((struct nbd_front *)state)->nbd, p, entries);
}

static void adopt_client(void *state, struct parcel *p, const json_t *entry,
			 const struct writer_record *parked)
{
	nbd_server_adopt(((struct nbd_front *)state)->nbd, p, entry, parked);
}

static bool apply_grants(void *state, const struct grants *grants, json_t *paths)
{
	struct nbd_front *x = state;

	return !x->nbd || nbd_server_apply_grants(x->nbd, grants, paths);
}

static bool disconnect_clients(void *state)
{
	return nbd_server_disconnect(((struct nbd_front *)state)->nbd);
}

static void destroy_front(void *state)
{
	struct nbd_front *x = state;

	nbd_server_close(x->nbd);
	client_access_free(&x->clients);
}

static void add_address(json_t *list, const char *address, const char *access)
{
	json_array_append_new(list, json_pack("{s:s, s:s}", "address", address, "access", access));
}

/* Where clients connect, and which of them may. */
static json_t *access_json(const struct nbd_front *x)
{
	char address[CONF_PATH_MAX + 16], access[1024];
	int days = client_access_days_left(&x->clients);
	json_t *j = json_array();

	if (!export_of(x->args)->accepts)
		return j;
	if (x->unix_path[0]) {
		snprintf(address, sizeof(address), "unix:%s", x->unix_path);
		client_access_unix_text(&x->args->conf->export, access, sizeof(access));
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
static bool is_status_ready(void *state)
{
	struct nbd_front *x = state;

	return !x->nbd || !x->clients.credentials ||
	       nbd_server_renew_credentials(x->nbd, &x->ticket);
}

static json_t *tls_json(const struct nbd_credentials *credentials)
{
	json_t *files = json_array();
	int64_t now = time(NULL);
	const char *error;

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

static void add_status(void *state, json_t *reply)
{
	struct nbd_front *x = state;
	json_t *access = access_json(x), *listen = json_array();
	const struct worker_pins *pins = export_of(x->args)->worker->cfg.pins;
	uint64_t pid = x->nbd ? nbd_server_find_process(x->nbd) : 0;

	for (size_t i = 0; i < json_array_size(access); i++)
		json_array_append(listen, json_object_get(json_array_get(access, i), "address"));
	json_object_set_new(reply, "listen", listen);
	json_object_set_new(reply, "export_name", json_string(x->args->name));
	if (x->clients.credentials)
		json_object_set_new(reply, "tls", tls_json(x->clients.credentials));
	json_object_set_new(reply, "access", access);
	/* Absent: a restart breaks all connections. */
	if (x->nbd && (!pins || pins->may_park))
		json_object_set_new(reply, "unparkable",
				    json_integer(nbd_server_bound_conns(x->nbd)));
	if (pid)
		json_object_set_new(reply, "client_pid", json_integer((json_int_t)pid));
	(void)is_status_ready(x); /* a caller that cannot wait gets the result next time */
	x->ticket = (struct nbd_ticket){0};
}

static void add_stats(void *state, json_t *reply)
{
	struct nbd_front *x = state;
	const struct nbd_counters none = {0}, *c = x->nbd ? nbd_server_counters(x->nbd) : &none;
	json_t *j = json_object();

#define X(name, text) json_object_set_new(j, #name, json_integer((json_int_t)c->name));
	NBD_COUNTERS(X)
#undef X
	json_object_set_new(reply, "nbd", j);
}

static unsigned count_clients(const void *state)
{
	const struct nbd_front *x = state;

	return x->nbd ? nbd_server_conns(x->nbd) : 0;
}

static const struct blk_stats *get_stats(const void *state)
{
	const struct nbd_front *x = state;

	return x->nbd ? nbd_server_stats(x->nbd) : NULL;
}

static json_t *control_server(void *state, const char *action, const json_t *req)
{
	struct nbd_front *x = state;

	if (strcmp(action, "reconnect") || !x->nbd)
		return NULL;
	return json_pack("{s:i}", "clients", (int)nbd_server_drop_outdated(x->nbd));
}

const struct frontend_ops nbd_frontend = {
	.state_bytes = sizeof(struct nbd_front),
	.create = create_front,
	.listen = open_server,
	.accept = accept_clients,
	.acquired = verify_writers,
	.run = run_server,
	.has_work = has_work,
	.drain = drain_server,
	.pause = pause_server,
	.park = park_clients,
	.adopt = adopt_client,
	.protocol = "nbd",
	.apply_grants = apply_grants,
	.disconnect = disconnect_clients,
	.destroy = destroy_front,
	.count_clients = count_clients,
	.get_stats = get_stats,
	.is_status_ready = is_status_ready,
	.add_status = add_status,
	.add_stats = add_stats,
	.control = control_server,
};
