/* SPDX-License-Identifier: BSD-2-Clause */
/* What the requests of the other site do here. */
#include "base/guard.h"
#include "base/minmax.h"
#include "ops/mirror/server.h"
#include "ops/volume/clone.h"
#include "ops/volume/create.h"

bool server_allows(const struct server *v, const char *volume)
{
	for (unsigned k = 0; k < v->nallowed; k++)
		if (!strcmp(v->allowed[k], volume))
			return true;
	return !v->nallowed;
}

/* By index: the volumes of a that b lacks. Each site has its own order. */
static unsigned find_missing(const struct xbd_book_mirror *a, const struct xbd_book_mirror *b)
{
	unsigned mask = 0;

	for (unsigned i = 0; i < a->count; i++)
		mask |= (unsigned)(mirror_find_member(b, a->volume[i]) < 0) << i;
	return mask;
}

/* The index here of the volume that the request is about. */
static unsigned find_subject(const struct server *v)
{
	const struct xbd_book_mirror *sender = &v->request.state;

	return (unsigned)mirror_find_member(&v->side.state, sender->volume[sender->index]);
}

/* By any of its volumes, as some may have joined or left at only one site. */
static int load_mirror(struct server *v)
{
	const struct xbd_book_mirror *sender = &v->request.state;
	struct side *s = &v->side;
	int err = 0;

	for (unsigned i = 0; !s->nopen && i < sender->count; i++) {
		err = side_load(s, sender->volume[i], 0);
		if (err ? err != -XBD_ENOTFOUND : uuid_equal(&s->state.id, &sender->id))
			break;
	}
	if (err || !GUARD(SERVE_SAME_MIRROR, !uuid_equal(&s->state.id, &sender->id)))
		return err;
	return cluster_fail(s->cl, -XBD_EEXISTS, "volume %s belongs to another mirror",
			    sender->volume[0]);
}

static bool is_outranked(const struct xbd_book_mirror *m, uint64_t generation)
{
	return (m->role == XBD_ROLE_PRIMARY || m->role == XBD_ROLE_DEMOTING) &&
	       m->generation < generation;
}

static int open_mirror(struct server *v)
{
	const uint64_t generation = v->request.state.generation;
	struct side *s = &v->side;
	int err = load_mirror(v);

	if (err || (s->state.role != XBD_ROLE_SECONDARY && !is_outranked(&s->state, generation)))
		return err;
	if (s->state.role != XBD_ROLE_SECONDARY)
		err = side_confirm(s);
	if (!err && s->state.role == XBD_ROLE_SECONDARY)
		err = copy_open(s, &v->loop, COPY_OPEN_MS) ?: side_confirm(s);
	if (err)
		return err;
	if (s->state.role != XBD_ROLE_SECONDARY) {
		err = GUARD(SERVE_OUTRANKED, is_outranked(&s->state, generation))
			      ? side_set_role(s, XBD_ROLE_DIVERGED, 0, generation)
			      : 0;
		copy_close(s);
		return err;
	}
	if (generation <= s->state.generation)
		return side_spread(s);
	return side_set_role(s, XBD_ROLE_SECONDARY, s->state.flags & XBD_MIRROR_DIRTY, generation);
}

/* A sender that has stalled may list the volumes of an earlier time. */
static bool is_current(const struct server *v)
{
	const struct xbd_book_mirror *m = &v->side.state, *sender = &v->request.state;

	return v->side.nopen && m->generation == sender->generation &&
	       !GUARD(SERVE_SERIAL, sender->peer_serial < m->peer_serial);
}

static int open_and_follow(struct server *v)
{
	const struct xbd_book_mirror *sender = &v->request.state;
	struct side *s = &v->side;
	int err = open_mirror(v);

	if (err == -XBD_ENOTFOUND || err == -XBD_EEXISTS)
		return cluster_fail(
			s->cl, err,
			"%s; to copy it again, remove the mirror at the primary, and add it again",
			s->cl->why);
	while (!err && is_current(v) && s->state.count > 1 && find_missing(&s->state, sender)) {
		err = members_drop(s, (unsigned)__builtin_ctz(find_missing(&s->state, sender)))
			      ?: open_mirror(v);
	}
	return err;
}

static int reopen(struct server *v)
{
	struct side *s = &v->side;
	const uint64_t serial = s->state.serial;
	int err = s->nopen ? 0 : open_mirror(v);

	if (!err && (!s->nopen || s->state.serial != serial))
		return cluster_fail(s->cl, -XBD_ESTALE, "another command has changed the mirror");
	return err;
}

static int grow_volumes(struct server *v)
{
	struct side *s = &v->side;
	int err = 0;

	for (unsigned i = 0; !err && i < s->group.n; i++) {
		const struct mirror_volume *source =
			&v->request
				 .volume[mirror_find_member(&v->request.state, s->state.volume[i])];
		struct volume_growth g = {source->size, .thin = source->thin || v->like->thin};
		struct op op;

		if (s->group.at[i].v.size >= g.size)
			continue;
		copy_close(s);
		err = op_begin(&op, s->cl, s->state.volume[i], OP_EDIT | OP_NODES);
		err = op_end(&op, err ?: volume_grow(&op, &g));
	}
	return err ?: reopen(v);
}

static int fail_order(struct server *v)
{
	return cluster_fail(v->side.cl, -EPROTO,
			    "the request does not fit the state of the mirror");
}

/* A former primary may not know that its last round had arrived. */
static int adopt_common(struct server *v)
{
	const struct xbd_uuid *from = &v->request.state.common.id;
	struct xbd_book_mirror m = v->side.state;

	if (uuid_equal(from, &m.common.id))
		return 0;
	if (!uuid_equal(from, &m.next.id) || side_find_round(&v->side, &m.next) <= 0)
		return fail_order(v);
	m.common = m.next;
	m.next = (struct xbd_mirror_round){0};
	m.flags = XBD_MIRROR_DIRTY;
	m.joining = v->side.absent;
	return side_store(&v->side, m);
}

static int begin_round(struct server *v)
{
	const struct xbd_book_mirror *sender = &v->request.state;
	struct side *s = &v->side;
	struct xbd_book_mirror m;
	int err = uuid_zero(&sender->next.id) ? fail_order(v) : grow_volumes(v);

	err = err ?: GUARD(BEGIN_FROM_COMMON, adopt_common(v));
	if (err || (!s->state.flags && uuid_equal(&sender->next.id, &s->state.next.id)))
		return err;
	err = copy_restore(s);
	m = s->state;
	m.flags = 0;
	m.next = sender->next;
	m.next_ns = v->replied_ns;
	m.every_s = sender->every_s;
	m.peer_level = sender->peer_level;
	m.peer_serial = max_u64(m.peer_serial, sender->peer_serial);
	return err ?: side_store(s, m);
}

static int receive_stream(struct server *v)
{
	struct target *t = v->side.target[find_subject(v)];

	t->transfer->progress = v->watch;
	t->transfer->ctx = v;
	return target_receive(t, v->input);
}

/* Where the stream of the round in flight starts; -1 = it has arrived. */
static json_int_t find_offset(const struct side *s, unsigned index)
{
	const struct xbd_uuid id = copy_find_round(s->target[index], &s->state.next);
	const struct ledger *l = s->target[index]->vol.ledger;

	if (ledger_get_receive(l))
		return (json_int_t)ledger_get_receive(l)->done;
	return uuid_zero(&id) ? 0 : -1;
}

static bool is_in_round(const struct server *v)
{
	const struct xbd_book_mirror *m = &v->side.state;

	return !m->flags && !uuid_zero(&m->next.id) &&
	       uuid_equal(&m->next.id, &v->request.state.next.id);
}

static int link_clone(struct server *v)
{
	const struct mirror_subject *about = &v->request.subject;
	const unsigned index = find_subject(v);
	struct side *s = &v->side;
	const struct xbd_book_receive *note = ledger_get_receive(s->target[index]->vol.ledger);
	int err = 0;

	if (note && note->is_unwritten && !arrival_is_linked(s, index, about) &&
	    !GUARD(LINK_ALLOWED, !server_allows(v, about->name))) {
		copy_close(s);
		err = volume_link(s->cl, s->state.volume[index], about->name, &about->from);
		v->linked = err == -XBD_ENOTFOUND ? LINK_LATER : LINK_NEVER;
		err = err && !v->linked ? err : reopen(v);
	}
	if (!err && arrival_is_linked(s, index, about))
		v->linked = LINK_DONE;
	return err;
}

static int handle_snapshot(struct server *v)
{
	const struct mirror_request *r = &v->request;

	if (!is_in_round(v))
		return fail_order(v);
	if (r->verb == VERB_LINK)
		return link_clone(v);
	if (r->verb == VERB_PREPARE)
		return arrival_prepare(&v->side, find_subject(v), &r->subject);
	return (r->verb == VERB_LABEL ? arrival_label : arrival_drop)(&v->side, find_subject(v),
								      &r->subject);
}

/* A mirror that is gone or promoted here needs nothing. */
static int end_mirror(struct server *v)
{
	struct side *s = &v->side;
	const struct xbd_book_mirror *m = &s->state;
	int err = load_mirror(v) ?: members_settle(s->cl, m) ?: side_confirm(s);

	if (err || GUARD(END_OF_SECONDARY, m->role != XBD_ROLE_SECONDARY))
		return err == -XBD_ENOTFOUND || err == -XBD_EEXISTS ? 0 : err;
	return side_set_role(s, m->role, m->flags | XBD_MIRROR_ENDED, m->generation)
		       ?: side_report(s, 0);
}

static int commit_round(struct server *v)
{
	struct side *s = &v->side;
	struct xbd_book_mirror m = s->state;

	m.joining = 0;
	for (unsigned i = 0; i < m.count; i++)
		m.joining |= (uint16_t)((find_offset(s, i) >= 0) << i);
	if (!is_in_round(v) || GUARD(COMMIT_COMPLETE, m.joining & ~s->state.joining))
		return fail_order(v);
	m.common = m.next;
	m.next = (struct xbd_mirror_round){0};
	m.sent = v->request.state.sent;
	return side_store(s, m) ?: side_prune(s) ?: side_report(s, 0);
}

static int accept_offer(struct server *v)
{
	const struct xbd_book_mirror *m = &v->side.state;

	if (m->flags & ~XBD_MIRROR_FINAL ||
	    GUARD(OFFER_OF_COMMON, !uuid_equal(&m->common.id, &v->request.state.common.id)))
		return fail_order(v);
	return side_set_role(&v->side, m->role, XBD_MIRROR_FINAL, m->generation);
}

int server_handle(struct server *v)
{
	static int (*const steps[VERBS])(struct server *v) = {
		[VERB_BEGIN] = begin_round,	[VERB_STREAM] = receive_stream,
		[VERB_COMMIT] = commit_round,	[VERB_OFFER] = accept_offer,
		[VERB_LINK] = handle_snapshot,	[VERB_PREPARE] = handle_snapshot,
		[VERB_LABEL] = handle_snapshot, [VERB_DROP] = handle_snapshot};
	const struct mirror_request *r = &v->request;
	struct side *s = &v->side;
	int err;

	if (r->verb == VERB_PROBE)
		return load_mirror(v);
	if (r->verb == VERB_OPEN)
		return open_and_follow(v);
	if (r->verb == VERB_LIST)
		return arrival_list(s, r, v->page);
	if (r->verb == VERB_END)
		return end_mirror(v);
	if (r->verb == VERB_CREATE)
		return s->group.n ? fail_order(v) : adopt_volumes(s, &v->loop, r, v->like);
	if (!s->nopen || !uuid_equal(&s->state.id, &r->state.id) ||
	    find_missing(&s->state, &r->state) ||
	    GUARD(SERVE_GENERATION, s->state.generation != r->state.generation))
		return fail_order(v);
	if (r->verb == VERB_JOIN)
		return adopt_volumes(s, &v->loop, r, v->like);
	err = find_missing(&r->state, &s->state) ? fail_order(v) : steps[r->verb](v);
	return err ? side_report(s, err) : 0;
}

json_t *server_describe(const struct server *v)
{
	const struct xbd_book_mirror *m = &v->side.state, *sender = &v->request.state;
	json_t *offsets = json_array();

	for (unsigned i = 0; v->side.nopen && i < sender->count; i++) {
		const int own = mirror_find_member(m, sender->volume[i]);

		json_array_append_new(
			offsets, json_integer(own < 0 ? 0 : find_offset(&v->side, (unsigned)own)));
	}
	return json_pack("{s:s, s:I, s:s, s:s, s:b, s:o, s:i, s:i, s:i, s:s}", "role",
			 mirror_role_words[m->role], "generation", (json_int_t)m->generation,
			 "common", UUID_TEXT(&m->common.id), "next", UUID_TEXT(&m->next.id),
			 "dirty", m->flags & XBD_MIRROR_DIRTY, "offsets", offsets, "level",
			 MIRROR_LEVEL, "missing", find_missing(sender, m), "linked", v->linked,
			 "snapshots", v->page);
}
