/* SPDX-License-Identifier: BSD-2-Clause */
/* Tells the other site that a mirror was removed here, so that it lists a kept copy. */
#include "base/guard.h"
#include "ops/mirror/peer.h"
#include "sys/io/clock.h"

#define REPORT_S (30ull * 86400) /* then the other site counts as gone */

/* 0: the intent is done with. */
static int report_end(struct peer *p, const struct meta_intent *i)
{
	struct xbd_book_mirror here, m = mirror_request_state(&i->uuid, i->name);
	int err = side_read(p->side->cl, i->name, &here);

	if (clock_read_ns(CLOCK_REALTIME) / NS_S > i->ended.since + REPORT_S)
		return 0;
	if (GUARD(END_AFTER_REMOVAL, err ? err != -XBD_ENOTFOUND : uuid_equal(&here.id, &i->uuid)))
		return -EAGAIN;
	memcpy(m.via, i->ended.via, sizeof(m.via) - 1);
	err = peer_call(p, VERB_END, &m);
	peer_close(p);
	return err == -EACCES ? 0 : err;
}

void mirror_report_ends(struct cluster *cl, const char *via)
{
	AUTO(meta_intents) all = {0};
	struct side s = {.cl = cl};
	struct peer p = {.side = &s};
	const char *unreachable = NULL; /* it costs one timeout, not one for each mirror */

	(void)cluster_list_intents(cl, &all);
	FOR_EACH (i, all) {
		int err;

		if (i->kind != INTENT_ENDED || (via && strcmp(via, i->ended.via)) ||
		    (unreachable && !strcmp(unreachable, i->ended.via)) || process_is_stopping())
			continue;
		err = report_end(&p, i) ?: intent_remove(cl, i->kind, &i->uuid);
		if (err == -ERR_PEER_UNREACHABLE)
			unreachable = i->ended.via;
	}
}
