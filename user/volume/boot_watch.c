/* SPDX-License-Identifier: BSD-2-Clause */
/* Polls for the replies of mirrors' other sites: etcd does not report changes of intents. */
#include "control/query/mirror_boot.h"
#include "sys/io/clock.h"
#include "volume/record_shared.h"

#define POLL_MS	      500
#define MANAGER_POLLS 3u /* between looks at the locks */

void boot_watch_plan(struct record_thread *t, bool is_wanted, bool has_new)
{
	if (!is_wanted)
		t->boot_ms = t->boot_polls = 0;
	else if (has_new)
		t->boot_ms = clock_now_ms();
}

/* claims: NULL = they were not read. */
static void post_news(struct record_watch *w, const struct meta_intent *i, const json_t *claims)
{
	struct claim asking = boot_name_claim(&w->polled.mirror);
	struct boot_news news = w->polled.news;

	news.asked = i ? i->asked : (struct intent_asked){0};
	if (claims) {
		news.lacks_manager = !claims_find(claims, &(struct claim){.kind = CLAIM_MANAGER});
		news.is_queued = claims_find(claims, &asking);
	}
	pthread_mutex_lock(&w->thread->mutex);
	if (w->boot.serial == w->polled.serial)
		w->boot.news = news;
	pthread_mutex_unlock(&w->thread->mutex);
}

/* The locks come first, as they end after the reply. A damaged intent fails only the list. */
static void read_news(struct record_thread *t, struct cluster *cl, bool with_locks)
{
	AUTO(meta_intents) all = {0};
	json_auto_t *claims = NULL;
	int err;

	with_locks = with_locks && !claims_load(cl, &claims);
	err = meta_intents_load(cl->meta, &all);
	FOR_WATCHES (w, t) {
		const struct xbd_uuid *mirror = &w->polled.mirror;
		struct meta_intent one;

		if (!w->polled.serial || record_is_outage(err))
			continue;
		if (!err)
			post_news(w, meta_intents_find(&all, INTENT_ASKED, mirror),
				  with_locks ? claims : NULL);
		else if (!meta_intent_get(cl->meta, INTENT_ASKED, mirror, &one))
			post_news(w, &one, with_locks ? claims : NULL);
	}
}

void boot_watch_poll(struct record_thread *t, struct meta *m)
{
	if (!t->boot_ms || clock_now_ms() < t->boot_ms)
		return;
	if (m)
		read_news(t, &(struct cluster){.conf = &t->conf, .meta = m},
			  ++t->boot_polls % MANAGER_POLLS == 0);
	t->boot_ms = clock_now_ms() + POLL_MS;
}
