/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/ask.h"

#include "base/minmax.h"
#include "sys/io/clock.h"
#include "sys/keys/keys.h"

#define COMPARE_MS 400u
#define SILENT_MS  1000 /* how long a timeout is remembered */

const char ask_late[] =
	"is running but responds too slowly: it is starting or busy; retry in a moment";

struct ask_batch {
	struct xbd_keyring keys;
	int keys_err;
	unsigned n;
	struct wire_call call[WIRE_CALLS_MAX];
	struct wire_call probe[WIRE_CALLS_MAX]; /* one for each address that timed out */
};

const char *ask_describe_keys(const struct xbd_keyring *ours, bool accepts_public)
{
	if (accepts_public)
		return keys_public(ours) ? NULL
					 : "has no key, but this machine has one: copy the key "
					   "file to the node";
	if (keys_public(ours))
		return "has a key, but this machine has none: copy the key file from the node";
	return "has different keys than this machine: the key file must be identical on both; "
	       "\"xbd key load\" reloads it";
}

static bool is_sent_to(const struct wire_call *call, const struct sockaddr_storage *addr)
{
	return !memcmp(&call->addr, addr, sizeof(*addr));
}

/* The first call to this address with this outcome, or NULL. */
static const struct wire_call *find_call(const struct wire_call *calls, unsigned n,
					 const struct sockaddr_storage *addr, int err)
{
	for (const struct wire_call *c = calls; c < calls + n; c++)
		if (c->err == err && is_sent_to(c, addr))
			return c;
	return NULL;
}

/*
 * Every node replies to KEYS if it is signed with the public key. Those that do get it again with
 * our keys: they may know them, and have been busy.
 */
static void explain_timeouts(struct ask_batch *b, unsigned timeout_ms, const int *stop_fd)
{
	unsigned n = 0, running = 0;
	struct xbd_keyring none;

	for (const struct wire_call *c = b->call; c < b->call + b->n; c++)
		if (c->err == -ETIMEDOUT && !find_call(b->probe, n, &c->addr, 0))
			b->probe[n++] = (struct wire_call){
				.addr = c->addr, .send.type = XBD_T_KEYS, .answer = XBD_T_KEYS_R};
	if (!n)
		return;
	codec_keyring_public(&none);
	wire_call_run(&none, b->probe, n, timeout_ms, NULL, stop_fd);
	for (struct wire_call *p = b->probe; p < b->probe + n; p++) {
		p->why = ask_describe_keys(&b->keys, p->status == XBD_S_OK);
		if (!p->err)
			b->probe[running++] = *p;
	}
	wire_call_run(&b->keys, b->probe, running, timeout_ms, NULL, stop_fd);
	for (const struct wire_call *p = b->probe; p < b->probe + running; p++)
		for (struct wire_call *c = b->call; c < b->call + b->n; c++) {
			if (c->err != -ETIMEDOUT || !is_sent_to(c, &p->addr))
				continue;
			c->why = !p->err && p->status == XBD_S_OK ? ask_late : p->why;
			if (c->why && c->why != ask_late)
				c->err = -EKEYREJECTED;
		}
}

static struct silent_node *find_silent(struct cluster *cl, const struct wire_call *call)
{
	for (struct silent_node *s = cl->silent; s < cl->silent + cl->nsilent; s++)
		if (is_sent_to(call, &s->addr))
			return s;
	return NULL;
}

static void note_outcome(struct ask *a, const struct wire_call *call)
{
	struct cluster *cl = a->cl;
	struct silent_node *s = find_silent(cl, call);

	if (!call->err || find_call(a->batch->call, a->batch->n, &call->addr, 0)) {
		if (s)
			*s = cl->silent[--cl->nsilent];
		return;
	}
	if (!s && cl->nsilent < CLUSTER_SILENT_MAX)
		s = &cl->silent[cl->nsilent++];
	if (s)
		*s = (struct silent_node){call->addr, call->why, clock_now_ms(), call->err,
					  a->timeout_ms};
}

/* A node that runs may reply to another request, and a refusal costs a patient query little. */
static void expire_silent(struct cluster *cl, unsigned timeout_ms)
{
	for (unsigned i = cl->nsilent; i-- > 0;) {
		struct silent_node *s = &cl->silent[i];

		if (clock_now_ms() - s->at_ms > SILENT_MS || s->why ||
		    (s->err != -ETIMEDOUT && timeout_ms > ASK_QUICK_MS))
			*s = cl->silent[--cl->nsilent];
	}
}

static void start_query(struct ask *a)
{
	struct ask_batch *b = a->batch = malloc(sizeof(*b));
	struct cluster *cl = a->cl;
	char why[CONF_WHY_MAX];

	if (!b) {
		a->err = -ENOMEM;
		return;
	}
	b->n = 0;
	b->keys_err = a->keys ? 0 : keys_load(cl->conf->key_file, &b->keys, why, sizeof(why));
	if (a->keys)
		b->keys = *a->keys;
	if (b->keys_err)
		snprintf(cl->keys_why, sizeof(cl->keys_why), "cannot be queried: %s", why);
	expire_silent(cl, a->timeout_ms);
}

/* Returns whether the call is to be sent again. */
static bool deliver_call(struct ask *a, struct wire_call *call)
{
	int result = a->err ?: a->take(a->ctx, call);

	a->err = result < 0 ? result : 0;
	call->why = NULL;
	return result > 0;
}

static void send_batch(struct ask *a)
{
	struct ask_batch *b = a->batch;
	unsigned again = 0;

	wire_call_run(&b->keys, b->call, b->n, a->timeout_ms, a->cl->meta, a->cl->stop_fd);
	explain_timeouts(b, (unsigned)min_u64(a->timeout_ms / 2, COMPARE_MS), a->cl->stop_fd);
	for (unsigned i = 0; i < b->n; i++)
		note_outcome(a, &b->call[i]);
	for (unsigned i = 0; i < b->n; i++)
		if (deliver_call(a, &b->call[i]))
			b->call[again++] = b->call[i];
	b->n = a->err ? 0 : again;
}

void ask_add(struct ask *a, struct wire_call call)
{
	const struct silent_node *s;

	if (!a->batch)
		start_query(a);
	if (a->err)
		return;
	s = find_silent(a->cl, &call);
	call.err = a->batch->keys_err;
	call.why = call.err ? a->cl->keys_why : NULL;
	if (!call.err && s && (s->timeout_ms >= a->timeout_ms || a->cl->awaits_once)) {
		call.err = s->err;
		call.why = s->why;
	}
	if (call.err)
		(void)deliver_call(a, &call);
	else
		a->batch->call[a->batch->n++] = call;
	while (a->batch->n == WIRE_CALLS_MAX)
		send_batch(a);
}

int ask_finish(struct ask *a)
{
	while (!a->err && a->batch && a->batch->n)
		send_batch(a);
	if (a->batch)
		explicit_bzero(&a->batch->keys, sizeof(a->batch->keys));
	free(a->batch);
	a->batch = NULL;
	return a->err == -ENOMEM ? cluster_fail(a->cl, a->err, "out of memory") : a->err;
}

static int copy_back(void *ctx, struct wire_call *call)
{
	struct wire_call *original = call->tag.subject;

	call->tag = original->tag;
	*original = *call;
	return 0;
}

void ask_run(struct cluster *cl, struct wire_call *calls, size_t n, unsigned timeout_ms)
{
	struct ask a = {.cl = cl, .timeout_ms = timeout_ms, .take = copy_back};

	for (size_t i = 0; i < n; i++) {
		struct wire_call call = calls[i];

		calls[i].err = -ENOMEM; /* unless it is copied back */
		call.tag.subject = &calls[i];
		ask_add(&a, call);
	}
	(void)ask_finish(&a);
}

void ask_quickly(struct cluster *cl, struct wire_call *calls, size_t n)
{
	ask_run(cl, calls, n, ASK_QUICK_MS);
}
