/* SPDX-License-Identifier: BSD-2-Clause */
/* Finds the stores of this host for the volumes of a hub, and passes their direct reads. */
#include <stdlib.h>

#include "base/container.h"
#include "volume/local_disk.h"
#include "volume/private.h"

#define POLL_NS	     (5 * NS_MS)
#define RETRY_MIN_NS (250 * NS_MS)
#define RETRY_MAX_NS (10 * NS_S)

struct disk_search {
	struct loop_call call;
	struct xbd_uuid store;
	struct local_disk *disk;
	const char *why;
};

/* A read begins a search, which finds the disk. The node's end loses it again. */
struct local_store {
	struct list_node link;
	struct hub *hub;
	struct xbd_uuid uuid;
	struct disk_search *search;
	struct loop_timer timer; /* while there is a search */
	struct local_disk *disk;
	uint64_t retry_at, retry_ns;
	const char *why; /* of the last search */
};

static void run_search(struct loop_call *c)
{
	struct disk_search *s = container_of(c, struct disk_search, call);

	s->disk = local_disk_open(&s->store, &s->why);
}

static void free_search(struct loop_call *c)
{
	struct disk_search *s = container_of(c, struct disk_search, call);

	local_disk_close(s->disk, false);
	free(s);
}

static void lose_disk(void *store)
{
	struct local_store *s = store;

	local_disk_close(s->disk, false);
	s->disk = NULL;
	s->retry_ns = 0;
}

static void poll_search(struct loop_timer *t)
{
	struct local_store *s = container_of(t, struct local_store, timer);
	struct loop *l = s->hub->loop;

	if (!loop_call_take(&s->search->call)) {
		loop_timer_set(l, t, loop_now(l) + POLL_NS);
		return;
	}
	s->why = s->search->why;
	if (s->search->disk && local_disk_start(s->search->disk, l, lose_disk, s)) {
		s->disk = s->search->disk;
		s->search->disk = NULL;
	}
	loop_call_free(&s->search->call);
	s->search = NULL;
}

static void start_search(struct local_store *s)
{
	struct loop *l = s->hub->loop;

	s->retry_ns = backoff_next(s->retry_ns, RETRY_MIN_NS, RETRY_MAX_NS);
	s->retry_at = loop_now(l) + s->retry_ns;
	s->search = malloc(sizeof(*s->search));
	if (!s->search)
		return;
	*s->search = (struct disk_search){{.run = run_search, .destroy = free_search}, s->uuid};
	if (!loop_call_start(&s->hub->calls, &s->search->call)) {
		loop_timer_set(l, &s->timer, loop_now(l) + POLL_NS);
		return;
	}
	free(s->search);
	s->search = NULL;
}

static struct local_store *find_store(const struct hub *h, const struct xbd_uuid *uuid)
{
	LIST_FOR_EACH (struct local_store, s, &h->local_stores, link)
		if (uuid_same_store(&s->uuid, uuid))
			return s;
	return NULL;
}

static struct local_store *add_store(struct hub *h, const struct xbd_uuid *uuid)
{
	struct local_store *s = uuid_zero(uuid) ? NULL : malloc(sizeof(*s));

	if (!s)
		return NULL;
	*s = (struct local_store){.hub = h, .uuid = *uuid, .timer.fn = poll_search};
	list_append(&h->local_stores, &s->link);
	return s;
}

/* The volume may have been closed meanwhile: the result is then like a late packet. */
static void pass_result(const struct local_reader *to, const struct xbd_send *request,
			const struct xbd_send *data)
{
	const struct hub_lane *l = to->ctx;
	struct volume *vol = l->kind ? l->by_shard[request->shard] : NULL;

	if (!vol || !vol->co)
		return;
	co_receive_direct(vol->co, volume_now(vol), to->node, request, data);
	volume_wake(vol);
}

bool volume_read_directly(void *volume, uint32_t node, const struct xbd_send *request)
{
	struct volume *vol = volume;
	const struct xbd_uuid *uuid = &vol->addresses.node[node].store;
	struct local_store *s;

	if (!vol->hub->conf->export.direct_reads)
		return false;
	s = find_store(vol->hub, uuid) ?: add_store(vol->hub, uuid);
	if (s && s->disk)
		return local_disk_read(s->disk, request,
				       &(struct local_reader){pass_result, vol->member.lane, node});
	if (s && !s->search && volume_now(vol) >= s->retry_at)
		start_search(s);
	return false;
}

/* NULL = nothing is known to prevent them. */
static const char *explain_absence(const struct volume *vol)
{
	if (!vol->hub->conf->export.direct_reads)
		return "export.direct_reads is off";
	for (uint32_t node = 0; node < vol->nnodes; node++) {
		const struct local_store *s =
			find_store(vol->hub, &vol->addresses.node[node].store);
		const char *why = !s ? NULL : s->disk ? local_disk_explain(s->disk) : s->why;

		if (why)
			return why;
	}
	return NULL;
}

void volume_add_direct_status(const struct volume *vol, json_t *status)
{
	const char *why = explain_absence(vol);
	struct co_counters n;
	uint64_t local;

	co_counters(vol->co, &n);
	local = n.direct_reads + n.indirect_reads;
	if (!local)
		return;
	json_object_set_new(status, "direct_share",
			    json_integer((json_int_t)(100 * n.direct_reads / local)));
	if (why)
		json_object_set_new(status, "direct_why", json_string(why));
}

void hub_free_local_stores(struct hub *h)
{
	LIST_FOR_EACH_SAFE (struct local_store, s, &h->local_stores, link) {
		loop_timer_cancel(h->loop, &s->timer);
		loop_call_free(s->search ? &s->search->call : NULL);
		local_disk_close(s->disk, true);
		list_remove(&s->link);
		free(s);
	}
}
