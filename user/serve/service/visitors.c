/* SPDX-License-Identifier: BSD-2-Clause */
/* The portal's connections: moves their bytes, limits them, and passes the admitted ones on. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include "base/crowd.h"
#include "serve/frontend/nbd/socket.h"
#include "serve/frontend/nvme/server.h"
#include "serve/service/private.h"
#include "serve/service/visit.h"
#include "sys/io/pages.h"

#define VISITORS_MAX 512u
#define DISCOVERY_NS (60 * NS_S) /* between two commands */
#define REFUSAL_NS   (45 * NS_S) /* a client's timer has tried again by then */
#define REPLACE_NS   (5 * NS_S)	 /* the client's script waits 10 s */
#define REFUSALS_MAX 64u
#define RECEIVE_MAX  (16u << 10) /* in one run; no greeting needs a larger PDU */

struct visitor {
	struct list_node link;
	struct portal *portal;
	struct loop_request *poll;
	int fd;
	bool is_nbd, is_readable;
	uint64_t until_ns;
	uint64_t replace_by_ns;	  /* 0 = it does not wait for the record of its machine */
	char worker_refusal[200]; /* "" = no worker has had it */
	struct nbd_greeter nbd;
	struct visit visit;
};

#define FOR_VISITORS(v, p) LIST_FOR_EACH_SAFE (struct visitor, v, &(p)->visitors, link)

static void free_visitor(struct service *s, struct visitor *v)
{
	if (v->poll)
		loop_request_close(&s->daemon->loop, v->poll);
	close(v->fd);
	visit_free(&v->visit);
	list_remove(&v->link);
	s->portal.nvisitors--;
	pages_free(v, sizeof(*v));
}

/* Clients retry every few seconds, so a cause stays, unless a mistake replaces another kind. */
static void note_refusal(struct service *s, const struct visitor *visitor)
{
	const struct visit *v = &visitor->visit;
	struct portal *p = &s->portal;
	char address[NBD_HOST_TEXT], text[256];
	const char *client = v->admission.client;
	const char *key = *client ? client : address;
	const json_t *last;

	nbd_address_format(&v->peer, address);
	snprintf(text, sizeof(text), "from %s: %s", address, v->refusal);
	last = json_object_get(p->refusals, key);
	if (!last && !*client && json_object_size(p->refusals) >= REFUSALS_MAX)
		return;
	if (strcmp(get_text(last, "text"), text)) {
		if (last && (parcel_flag(last, "mistake") || !v->is_mistake))
			return;
		log_warn("portal: refused %s %s", *client ? client : "a connection", text);
		p->has_news = true;
	}
	json_object_set_new(p->refusals, key,
			    json_pack("{s:s, s:b, s:I, s:b}", "text", text, "by_worker",
				      *visitor->worker_refusal, "until",
				      (json_int_t)(service_now(s) + REFUSAL_NS), "mistake",
				      v->is_mistake));
}

static void forget_mistake(struct portal *p, const char *client)
{
	const json_t *last = json_object_get(p->refusals, client);

	if (parcel_flag(last, "mistake") && !parcel_flag(last, "by_worker"))
		p->has_news |= !json_object_del(p->refusals, client);
}

static void forget_old_refusals(struct service *s)
{
	json_t *refusal;
	const char *key;
	void *next;

	json_object_foreach_safe(s->portal.refusals, next, key, refusal)
	{
		if (service_now(s) >= parcel_number(refusal, "until"))
			s->portal.has_news |= !json_object_del(s->portal.refusals, key);
	}
}

static void pass_on(struct service *s, struct visitor *v)
{
	struct offer *o = offer_find(s, v->visit.volume);
	json_t *entry;

	if (!o || !o->listens) {
		v->visit.refusal = "another export of this host has the volume";
		v->visit.is_mistake = true;
		note_refusal(s, v);
		return;
	}
	entry = v->is_nbd ? json_pack("{s:s, s:s, s:b, s:b}", "protocol", "nbd", "awaits", "tls",
				      "fixed", v->nbd.fixed, "no_zeroes", v->nbd.no_zeroes)
			  : nvme_describe_connection(&v->visit.queue, &v->visit.greeting);
	if (admission_save(&v->visit.admission, entry) ||
	    json_object_set_new(entry, "uuid", json_string(v->visit.name.uuid))) {
		json_decref(entry);
		return;
	}
	forget_mistake(&s->portal, v->visit.admission.client);
	reception_admit(o, v->fd, entry);
}

/* Its length; 0 = there is nothing yet; -1 = the connection has ended. */
static ssize_t receive(const struct visitor *v, void *to, size_t max, int flags)
{
	ssize_t n = recv(v->fd, to, max, MSG_DONTWAIT | flags);

	return n > 0 ? n : n < 0 && errno == EAGAIN ? 0 : -1;
}

static enum visit_step peek_hello(struct visitor *v)
{
	ssize_t n = receive(v, v->visit.queue.in, NBD_TLS_IN_BYTES, MSG_PEEK);

	return n < 0 ? VISIT_ENDED
		     : visit_check_hello(&v->visit, v->portal->published, v->is_nbd, (size_t)n);
}

/* False: some of it is left. */
static bool send_output(struct visitor *v)
{
	struct iovec iov;
	ssize_t n = nvme_queue_send_iov(&v->visit.queue, &iov)
			    ? send(v->fd, iov.iov_base, iov.iov_len, MSG_DONTWAIT | MSG_NOSIGNAL)
			    : 0;

	nvme_queue_sent(&v->visit.queue, n > 0 ? (size_t)n : 0);
	return !v->visit.queue.out_tail;
}

static enum visit_step run_nvme(struct visitor *v)
{
	struct nvme_queue *q = &v->visit.queue;
	enum visit_step step;
	struct iovec iov;
	ssize_t n;

	if (!q->is_initialized && !q->in_tail && receive(v, q->in, 1, MSG_PEEK) > 0 &&
	    q->in[0] == VISIT_TLS_RECORD)
		return peek_hello(v);
	if (!nvme_queue_recv_iov(q, &iov) || q->in_tail >= RECEIVE_MAX ||
	    (n = receive(v, iov.iov_base, RECEIVE_MAX, 0)) < 0)
		return VISIT_ENDED;
	nvme_queue_received(q, (size_t)n);
	step = visit_run_nvme(&v->visit, v->portal->published);
	/* The socket has room for the replies of a greeting, and a discovery can wait for it. */
	v->is_readable = !send_output(v) || n == RECEIVE_MAX;
	return step == VISIT_ADMITTED && q->out_tail ? VISIT_ENDED : step;
}

static enum visit_step run_nbd(struct visitor *v)
{
	enum nbd_greeting step = nbd_greeter_await_tls(&v->nbd);

	if (step == NBD_GREETING_NAMED)
		return peek_hello(v);
	return step == NBD_GREETING_WAITS ? VISIT_WAITS : VISIT_ENDED;
}

static void request_replacement(struct service *s, struct visitor *v)
{
	v->replace_by_ns = service_now(s) + REPLACE_NS;
	json_object_set_new(s->portal.machines, v->visit.admission.client,
			    json_string(v->visit.name.machine));
	catalog_wake(s->catalog);
}

static void run_visitor(struct service *s, struct visitor *v)
{
	enum visit_step step = service_now(s) < v->until_ns ? VISIT_WAITS : VISIT_ENDED;
	bool was_refused = v->visit.refusal;

	if (step == VISIT_WAITS && v->replace_by_ns) {
		step = visit_await_machine(&v->visit, s->portal.published,
					   service_now(s) >= v->replace_by_ns);
		v->is_readable = true; /* its next command gets the refusal */
	} else if (step == VISIT_WAITS && v->is_readable) {
		v->is_readable = false;
		step = v->is_nbd ? run_nbd(v) : run_nvme(v);
		if (step == VISIT_REPLACES)
			request_replacement(s, v);
	}
	if (step != VISIT_REPLACES)
		v->replace_by_ns = 0;
	if (step == VISIT_DISCOVERS)
		v->until_ns = service_now(s) + DISCOVERY_NS;
	else if (step == VISIT_ADMITTED)
		pass_on(s, v);
	else if (v->visit.refusal && !was_refused)
		note_refusal(s, v);
	if (step == VISIT_ADMITTED || step == VISIT_ENDED)
		free_visitor(s, v);
}

void visitors_run(struct service *s)
{
	FOR_VISITORS (v, &s->portal)
		run_visitor(s, v);
	forget_old_refusals(s);
}

void visitors_close(struct service *s)
{
	FOR_VISITORS (v, &s->portal)
		free_visitor(s, v);
}

static void evict_visitor(struct service *s)
{
	struct crowd crowd = {0};

	FOR_VISITORS (v, &s->portal) {
		const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)&v->visit.peer;
		const struct sockaddr_in *four = (const struct sockaddr_in *)&v->visit.peer;

		if (six->sin6_family == AF_INET6)
			crowd_add(&crowd, v, &six->sin6_addr, sizeof(six->sin6_addr),
				  v->visit.number);
		else
			crowd_add(&crowd, v, &four->sin_addr, sizeof(four->sin_addr),
				  v->visit.number);
	}
	XBD_ASSERT(crowd.victim);
	free_visitor(s, crowd.victim);
}

static void note_readable(void *visitor)
{
	struct visitor *v = visitor;

	v->is_readable = true;
	loop_task_wake(&v->portal->task);
}

/* False: its peer has left. */
static bool start_visit(struct visit *v, int fd, uint32_t number)
{
	v->number = number;
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
	return !getpeername(fd, (struct sockaddr *)&v->peer, &(socklen_t){sizeof(v->peer)}) &&
	       !getsockname(fd, (struct sockaddr *)&v->local, &(socklen_t){sizeof(v->local)}) &&
	       !xbd_random(v->challenge, sizeof(v->challenge));
}

/* Takes fd. NULL = it is closed. */
static struct visitor *add_visitor(struct service *s, bool is_nbd, int fd)
{
	struct portal *p = &s->portal;
	struct visitor *v = pages_alloc_sparse(sizeof(*v));

	if (!v) {
		close(fd);
		return NULL;
	}
	if (p->nvisitors == VISITORS_MAX)
		evict_visitor(s);
	list_append(&p->visitors, &v->link);
	p->nvisitors++;
	v->portal = p;
	v->fd = fd;
	v->is_nbd = is_nbd;
	v->until_ns = service_now(s) + s->conf.export.handshake_ms * NS_MS;
	if (start_visit(&v->visit, fd, p->visits++) &&
	    (!v->is_nbd || nbd_greeter_start(&v->nbd, fd)))
		v->poll = loop_request_poll(&s->daemon->loop, fd, POLLHUP | POLLERR, note_readable,
					    v);
	if (v->poll)
		return v;
	free_visitor(s, v);
	return NULL;
}

void visitors_accept(struct service *s, enum portal_port port, int fd)
{
	(void)add_visitor(s, port == PORTAL_NBD, fd);
}

/* N6: an NVMe connection stays open, for its refusal. */
static void add_refused_visitor(struct service *s, int fd, const json_t *entry, const char *why)
{
	struct visitor *v = fd < 0 ? NULL : add_visitor(s, false, fd);

	if (!v)
		return;
	admission_restore(&v->visit.admission, entry);
	snprintf(v->worker_refusal, sizeof(v->worker_refusal), "%s", why);
	nvme_restore_connection(&v->visit.queue, &v->visit.greeting, entry);
	v->visit.greeting.state = NVME_REFUSED;
	v->visit.refusal = v->visit.greeting.refusal = v->worker_refusal;
	v->visit.is_mistake = true;
	note_refusal(s, v);
	note_readable(v);
	if (v->visit.admission.uses_tls)
		free_visitor(s, v);
}

bool visitors_take_back(struct service *s, struct parcel *p, const char *refusal)
{
	const json_t *entry = json_array_get(cargo_of(p).connections, 0);
	struct connection c;

	if (!*refusal || !connection_read(&c, entry) || !*c.client)
		return false;
	add_refused_visitor(s, parcel_take_fd(p, entry, "socket"), entry, refusal);
	parcel_free(p);
	return true;
}
