/* SPDX-License-Identifier: BSD-2-Clause */
/* Turns connections into parcels. An NBD client first says whether it wants a snapshot. */
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "control/query/clients.h"
#include "serve/service/private.h"

struct greeter {
	struct list_node link;
	struct offer *offer; /* of the socket */
	struct nbd_greeter nbd;
	struct loop_request *poll;
	bool is_readable;
	uint64_t until_ns;
	json_t *refusal; /* NULL = none */
};

static bool has_room(const struct offer *o)
{
	unsigned n = o->greeters;

	LIST_FOR_EACH (struct parcel, p, &o->parcels, link)
		n++;
	if (n >= SERVICE_QUEUE_MAX)
		log_warn("%s: refused a connection, because %u others wait", o->name, n);
	return n < SERVICE_QUEUE_MAX;
}

static void note_readable(void *greeter)
{
	struct greeter *g = greeter;

	g->is_readable = true;
	loop_task_wake(&g->offer->service->task);
}

static void add_greeter(struct offer *o, const struct nbd_greeter *nbd, const char *refusal)
{
	struct greeter *g = malloc(sizeof(*g));
	struct service *s = o->service;

	if (g) {
		*g = (struct greeter){.offer = o, .nbd = *nbd};
		g->poll = loop_request_poll(&s->daemon->loop, nbd->fd, POLLHUP | POLLERR,
					    note_readable, g);
	}
	if (!g || !g->poll) {
		close(nbd->fd);
		free(g);
		return;
	}
	g->until_ns = service_now(s) + s->conf.export.handshake_ms * NS_MS;
	g->refusal = *refusal ? json_string(refusal) : NULL;
	o->greeters++;
	list_append(&s->greeters, &g->link);
}

static void free_greeter(struct greeter *g)
{
	loop_request_close(&g->offer->service->daemon->loop, g->poll);
	close(g->nbd.fd);
	g->offer->greeters--;
	json_decref(g->refusal);
	list_remove(&g->link);
	free(g);
}

static void enqueue_connection(struct offer *o, struct parcel *p, json_t *entry)
{
	if (json_object_set_new(p->state, "connections", json_pack("[o]", entry)) ||
	    p->is_incomplete)
		parcel_free(p);
	else
		offer_enqueue(o, p);
}

static void enqueue_greeter(struct offer *o, const struct greeter *g)
{
	struct parcel *p = parcel_new(cargo_write(&(struct cargo){.is_greeted = true}));

	if (p)
		enqueue_connection(o, p, nbd_greeter_save(&g->nbd, p));
}

void reception_admit(struct offer *o, int fd, json_t *entry)
{
	struct parcel *p = has_room(o) ? parcel_new(json_object()) : NULL;

	if (p && !json_object_set_new(entry, "socket", parcel_add_fd(p, fd))) {
		enqueue_connection(o, p, entry);
		return;
	}
	parcel_free(p);
	json_decref(entry);
}

/* NULL = local clients may use it. */
static const char *explain_sole_user(const struct offer *o, char text[CLUSTER_WHY_MAX])
{
	snprintf(text, CLUSTER_WHY_MAX, CLIENTS_UNSHARED, o->label, o->sole_user);
	return *o->sole_user ? text : NULL;
}

static void report_refusal(struct offer *o, const char *text)
{
	o->refused_until = service_now(o->service) + REFUSED_NS;
	waiting_report(&o->waiting, false, text);
}

void reception_accept(struct offer *o, enum socket_kind kind, int fd)
{
	/* A command's socket has one export, whose name and TLS only its worker knows. */
	bool greets = kind == SOCKET_NBD && !o->service->own;
	char why[CLUSTER_WHY_MAX];
	struct nbd_greeter nbd;
	struct parcel *p;

	if (!has_room(o) || (greets && !nbd_greeter_start(&nbd, fd))) {
		close(fd);
		return;
	}
	if (greets) {
		add_greeter(o, &nbd, "");
		return;
	}
	if (explain_sole_user(o, why))
		report_refusal(o, why);
	else if ((p = parcel_new(json_object())))
		enqueue_connection(o, p,
				   json_pack("{s:s, s:o}", "protocol",
					     kind == SOCKET_NBD ? "nbd" : "vhost-user", "socket",
					     parcel_add_fd(p, fd)));
	close(fd);
}

static struct offer *get_volume(struct offer *o)
{
	char name[NBD_GREETER_NAME_BYTES];

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(o->name, "@"), o->name);
	return offer_get(o->service, name);
}

/* Only the handshake of NBD can tell a local client why. */
void reception_take_back(struct offer *o, struct parcel *p, const char *refusal)
{
	const json_t *entry = json_array_get(cargo_of(p).connections, 0);
	struct nbd_greeter nbd;

	if (cargo_of(p).is_greeted) {
		struct offer *volume = get_volume(o);

		if (volume && nbd_greeter_restore(&nbd, p, entry))
			add_greeter(volume, &nbd, refusal);
	} else if (!*refusal) {
		offer_enqueue(o, p);
		return;
	} else if (!o->service->own) { /* its pin has failed */
		report_refusal(o, refusal);
	}
	parcel_free(p);
}

static void refuse_greeter(struct greeter *g, const char *text)
{
	g->refusal = json_string(text);
	g->until_ns = g->refusal ? g->until_ns : 0;
	note_readable(g);
}

static void route_greeter(struct greeter *g, const char *name)
{
	struct offer *o = offer_get(g->offer->service, name);
	char why[CLUSTER_WHY_MAX];

	if (!o) {
		refuse_greeter(g, "that is not the name of a snapshot");
	} else if (explain_sole_user(o, why)) {
		refuse_greeter(g, why);
	} else if (o != g->offer && !offer_is_in_use(o) && offer_is_foreign(o)) {
		refuse_greeter(g, "another export of this host has the snapshot: use its socket");
	} else {
		if (o == g->offer || has_room(o))
			enqueue_greeter(o, g);
		free_greeter(g);
	}
}

static void run_greeter(struct greeter *g)
{
	char name[NBD_GREETER_NAME_BYTES];
	enum nbd_greeting step = NBD_GREETING_WAITS;

	if (service_now(g->offer->service) >= g->until_ns)
		step = NBD_GREETING_ENDED;
	else if (g->is_readable)
		step = nbd_greeter_run(&g->nbd, g->offer->name, json_string_value(g->refusal),
				       name);
	g->is_readable = false;
	if (step == NBD_GREETING_NAMED)
		route_greeter(g, name);
	else if (step == NBD_GREETING_ENDED)
		free_greeter(g);
}

void reception_run(struct service *s)
{
	LIST_FOR_EACH_SAFE (struct greeter, g, &s->greeters, link)
		run_greeter(g);
}

void reception_stop(struct service *s)
{
	LIST_FOR_EACH_SAFE (struct greeter, g, &s->greeters, link) {
		enqueue_greeter(g->offer, g);
		free_greeter(g);
	}
}
