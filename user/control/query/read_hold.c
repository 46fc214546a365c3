/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/read_hold.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "control/meta/snapshot.h"
#include "control/query/book.h"
#include "engine/core/rules.h"
#include "sys/io/file.h"

#define TIMEOUT_MS 5000 /* of etcd, at most */
#define END_MS	   2000

/* The number of a lock has the snapshot's key, then the use, then the process ID. */
#define USE_BITS 4
#define PID_BITS 24

_Static_assert(LOCK_HOLDER_RENEW_MS + TIMEOUT_MS < READ_HOLD_RETURN_MS, "readers return in time");

/* A received snapshot has the ID of its source. A collision only keeps a snapshot longer. */
static uint32_t make_key(const struct xbd_uuid *volume, const struct xbd_uuid *snapshot)
{
	return crc32c(crc32c(0, volume, sizeof(*volume)), snapshot, sizeof(*snapshot));
}

unsigned read_holds_find(const json_t *claims, const struct xbd_uuid *volume,
			 const struct xbd_uuid *snapshot, json_t *list)
{
	static const char *const kinds[READ_USES] = {"read",   "send",	  "send-base",
						     "export", "library", "verify"};
	uint32_t one = make_key(volume, snapshot), all = make_key(volume, &(struct xbd_uuid){0});
	const char *name;
	unsigned n = 0;
	json_t *o;

	json_object_foreach((json_t *)claims, name, o)
	{
		uint64_t number = meta_lock_number(name), key = number >> (USE_BITS + PID_BITS);
		uint64_t use = (number >> PID_BITS) % (1u << USE_BITS);

		if (!number || (key != one && key != all))
			continue;
		n++;
		if (list)
			json_array_append_new(list,
					      json_pack("{s:s, s:i, s:O*}", "kind",
							kinds[use < READ_USES ? use : 0], "process",
							(int)(number % (1u << PID_BITS)), "host",
							json_object_get(o, "host")));
	}
	return n;
}

/* Waits for a deletion that began before the lock was taken. Later ones see the lock. */
static int await_retention(struct cluster *cl, const struct meta_volume *v,
			   const struct read_target *t)
{
	for (struct deadline d = {CLAIM_WAIT_MS};;) {
		struct claim c = {CLAIM_EXPIRE, v->uuid};
		json_auto_t *claims = NULL;
		int err = claims_load(cl, &claims);
		const char *holder = claims_find(claims, &c);

		if (err || !holder || (t->name && strcmp(c.to, UUID_TEXT(&t->id))))
			return err;
		err = cluster_wait(cl, &d);
		if (err == -ETIMEDOUT)
			return cluster_fail(cl, -ERR_LOCKED,
					    "%s is deleting a snapshot of volume %s: retry when it "
					    "has finished",
					    holder, v->name);
		if (err)
			return err;
	}
}

static int check_not_expired(struct cluster *cl, const struct meta_volume *v,
			     const struct read_target *t)
{
	AUTO(book_blocks) book = {0};
	AUTO(nodes) nodes = {0};
	const struct book_block *b;
	int res;

	if (t->name && strncmp(t->name, SCHEDULED_PREFIX, strlen(SCHEDULED_PREFIX)))
		return 0;
	res = await_retention(cl, v, t);
	if (res || !t->name)
		return res;
	res = nodes_load(cl, &nodes) ?: book_read_snapshots(cl, &nodes, v, &book);
	b = book_find_snapshot(&book, t->name);
	if (b && uuid_equal(&b->snapshot.id, &t->id))
		return 0;
	if (res)
		return res < 0 ? res : -ENOTCONN;
	return cluster_fail(cl, -XBD_ENOTFOUND,
			    "snapshot %s@%s has just been deleted: see \"xbd snapshot list %s\"",
			    v->name, t->name, v->name);
}

static int hold_locks(struct cluster *cl, struct lock_holder *h)
{
	char host[XBD_NAME_MAX + 1] = "", why[META_WHY_MAX] = "", *text;
	json_auto_t *o = json_object();
	int err;

	(void)gethostname(host, sizeof(host) - 1);
	json_object_set_new(o, "host", json_string(host));
	text = json_dumps(o, JSON_COMPACT);
	if (!text)
		return cluster_fail_memory(cl);
	err = lock_holder_set(h, text);
	free(text);
	if (err)
		return cluster_fail(cl, system_error(err), "cannot start a thread: %s",
				    xbd_strerror(err));
	if (meta_is_snapshot(cl->meta)) /* the keeper takes the locks when etcd is back */
		return 0;
	if (lock_holder_await(h, why, sizeof(why)))
		cluster_note(cl, "retention may delete the snapshot while it is read: %s", why);
	return 0;
}

struct lock_keeper *read_hold_new_keeper(const struct xbd_conf *conf)
{
	return lock_keeper_new(conf,
			       &(struct lock_keeper_options){READ_HOLD_TTL_S, TIMEOUT_MS, END_MS});
}

int read_hold_take(struct cluster *cl, struct lock_keeper *keeper, const struct meta_volume *v,
		   const struct read_target *targets, unsigned n, struct lock_holder **out)
{
	/* The suffix is new each time, as the lock of a failed attempt may outlive it. */
	struct lock_holder_options o = {.has_random_suffix = true, .owns_keeper = !keeper};
	int err;

	XBD_ASSERT(n <= LOCK_HOLDER_LOCKS);
	for (unsigned i = 0; i < n; i++) {
		uint64_t key = make_key(&v->uuid, &targets[i].id);

		snprintf(o.stem[i], sizeof(o.stem[i]), META_LOCK_READ "%" PRIx64,
			 (key << USE_BITS | targets[i].use) << PID_BITS | (uint64_t)getpid());
	}
	*out = lock_holder_new(keeper ?: read_hold_new_keeper(cl->conf), &o);
	if (!*out)
		return cluster_fail(cl, -errno, "%s", xbd_strerror(-errno));
	err = hold_locks(cl, *out);
	for (unsigned i = 0; !err && i < n && XBD_RULE(O8_EXPIRE); i++)
		err = check_not_expired(cl, v, &targets[i]);
	return err;
}
