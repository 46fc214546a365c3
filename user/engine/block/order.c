/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Orders the writers of one host. A network can deliver a write minutes late, and a kernel
 * retransmits what a dead process has left in its socket. That write must not undo those of the
 * client's successor:
 *
 * LATE_WRITE      After another client has begun, a remote one writes only if it proves that it
 *                 still waits for replies. The connections of one client pass this test.
 * REMOTE_WRITER   A client's first write fences the remote writers of other machines ...
 * RUNNING_WRITER  ... unless they keep writing: then the new client is fenced.
 *
 * The volume knows the machines that are not connected here: see `judge` in struct blk_config.
 */
#include <errno.h>
#include <string.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "base/time.h"
#include "engine/block/private.h"

/* A migration's source has stopped writing before its destination begins. */
#define QUIET_NS (150 * NS_MS)

bool blk_has_machine(const struct blk_channel *ch)
{
	static const struct blk_machine this_host;

	return memcmp(&ch->machine, &this_host, sizeof(this_host));
}

static bool is_elsewhere(const struct blk_channel *other, const struct blk_channel *ch)
{
	return blk_has_machine(other) && memcmp(&other->machine, &ch->machine, sizeof(ch->machine));
}

void blk_doubt_channel(struct blk_channel *ch)
{
	ch->is_doubted |= GUARD(LATE_WRITE, ch->is_remote);
	ch->may_write &= !ch->is_doubted;
}

static void doubt_others(const struct blk_channel *ch)
{
	LIST_FOR_EACH (struct blk_channel, other, &ch->blk->channels, link)
		if (other != ch)
			blk_doubt_channel(other);
}

void blk_channel_set_remote(struct blk_channel *ch, const struct blk_machine *machine)
{
	bool may_be_overtaken = ch->blk->holds;

	XBD_ASSERT(!ch->has_begun);
	ch->is_remote = true;
	ch->machine = *machine;
	LIST_FOR_EACH (struct blk_channel, other, &ch->blk->channels, link)
		may_be_overtaken |= other->has_begun;
	if (may_be_overtaken)
		blk_doubt_channel(ch);
}

/* The channel of another machine that has written last; NULL = none has. */
static const struct blk_channel *find_rival(const struct blk_channel *ch)
{
	const struct blk_channel *rival = NULL;

	LIST_FOR_EACH (struct blk_channel, other, &ch->blk->channels, link)
		if (other->is_writing && !other->fenced && is_elsewhere(other, ch) &&
		    (!rival || other->changed_ns > rival->changed_ns))
			rival = other;
	return rival;
}

/* All of its channels: a client may have several. */
static void fence_machine(const struct blk_channel *rival)
{
	LIST_FOR_EACH (struct blk_channel, ch, &rival->blk->channels, link) {
		if (memcmp(&ch->machine, &rival->machine, sizeof(ch->machine)))
			continue;
		ch->wrote = ch->fenced = true;
		blk_schedule(ch);
		if (ch == rival && ch->ops->displaced)
			ch->ops->displaced(ch);
	}
}

/* A client that waits for a slow or held write has not stopped. */
static bool is_quiet(const struct blk_channel *rival, uint64_t now_ns)
{
	uint64_t since_ns = rival->changed_ns;

	LIST_FOR_EACH (struct blk_channel, ch, &rival->blk->channels, link) {
		if (!ch->is_writing || memcmp(&ch->machine, &rival->machine, sizeof(ch->machine)))
			continue;
		if (GUARD(WAITING_WRITER, ch->changes || blk_is_waiting(ch)))
			ch->busy_ns = now_ns;
		since_ns = max_u64(since_ns, ch->busy_ns);
	}
	return now_ns - since_ns >= QUIET_NS;
}

static bool begin_writing(struct blk_channel *ch)
{
	const struct blk_channel *rival = find_rival(ch);
	uint64_t now_ns = *ch->blk->cfg.now_ns;

	if (rival && GUARD(RUNNING_WRITER, !is_quiet(rival, now_ns))) {
		ch->contends_ns = ch->contends_ns ?: now_ns;
		if (rival->changed_ns > ch->contends_ns)
			ch->wrote = ch->fenced = true;
		return false;
	}
	if (GUARD(REMOTE_WRITER, rival != NULL))
		fence_machine(rival);
	doubt_others(ch);
	ch->is_writing = true;
	ch->changed_ns = now_ns;
	if (ch->ops->begin_writing)
		ch->ops->begin_writing(ch);
	return true;
}

/* True: the part may run. */
static bool take_verdict(struct blk_part *part, int err)
{
	struct blk_channel *ch = part->request->channel;

	if (err == -ESHUTDOWN)
		ch->wrote = ch->fenced = true;
	if (err != -EINPROGRESS)
		part->req.res = err;
	return !err;
}

bool blk_order_part(struct blk_part *part)
{
	struct blk_channel *ch = part->request->channel;
	const struct blk_config *cfg = &ch->blk->cfg;
	bool is_change = blk_is_change(part);

	XBD_ASSERT(!ch->blk->holds && !ch->fenced);
	if (is_change && ch->is_doubted)
		return false;
	if (cfg->judge && (is_change || !ch->has_begun) &&
	    !take_verdict(part, cfg->judge(cfg->ctx, ch, is_change)))
		return false;
	if (!ch->has_begun)
		doubt_others(ch); /* a late write must not change what this client has read */
	ch->has_begun = true;
	if (!is_change)
		return true;
	ch->may_write =
		(ch->is_writing || begin_writing(ch)) &&
		(!cfg->record_writer || take_verdict(part, cfg->record_writer(cfg->ctx, ch)));
	return ch->may_write;
}
