/* SPDX-License-Identifier: BSD-2-Clause */
/* What a sentence caused, in a few words: outcomes, what coordinators say, what disks hold. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "mstore.h"
#include "player.h"

/* Things that happen to several hosts are told once, where they happened first. */
void play_effect(struct play *p, uint32_t hosts, const char *fmt, ...)
{
	char text[sizeof(p->effect[0].text)];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	for (unsigned i = 0; i < p->neffects; i++) {
		struct play_effect *e = &p->effect[i];

		if (!hosts || strcmp(e->text, text) != 0)
			continue;
		if (e->hosts & hosts & HOSTS_NODES) /* a store did it again */
			continue;
		e->hosts |= hosts;
		return;
	}
	if (p->neffects == PLAY_EFFECTS || p->over)
		return;
	p->effect[p->neffects] = (struct play_effect){.at = p->s->now, .hosts = hosts};
	memcpy(p->effect[p->neffects++].text, text, sizeof(text));
}

void play_block_effect(struct play *p, uint32_t host, const char *what, uint32_t block,
		       uint32_t count)
{
	struct play_effect e = {.at = p->s->now, .hosts = host, .block = block, .count = count};

	for (unsigned i = 0; i < p->neffects; i++) {
		struct play_effect *o = &p->effect[i];

		if (o->hosts != host || !o->count || o->block + o->count != block ||
		    strcmp(o->text, what) != 0)
			continue;
		o->count += count;
		return;
	}
	if (p->neffects == PLAY_EFFECTS || p->over)
		return;
	snprintf(e.text, sizeof(e.text), "%s", what);
	p->effect[p->neffects++] = e;
}

/* What happens at the same moment has no order: the simulator may go through it in any. */
static int by_time(const void *x, const void *y)
{
	const struct play_effect *a = x, *b = y;
	int text = strcmp(a->text, b->text);

	if (a->at != b->at)
		return a->at < b->at ? -1 : 1;
	if (text || a->block == b->block)
		return text ? text : (a->hosts > b->hosts) - (a->hosts < b->hosts);
	return a->block < b->block ? -1 : 1;
}

/* The same on other hosts: told with the first of them. */
static void unite(struct play *p)
{
	unsigned n = 0;

	for (unsigned i = 0; i < p->neffects; i++) {
		struct play_effect *e = &p->effect[i];
		unsigned k = 0;

		while (k < n && (!e->count || p->effect[k].hosts & e->hosts ||
				 p->effect[k].block != e->block || p->effect[k].count != e->count ||
				 strcmp(p->effect[k].text, e->text) != 0))
			k++;
		if (k < n)
			p->effect[k].hosts |= e->hosts;
		else
			p->effect[n++] = *e;
	}
	p->neffects = n;
}

void play_effects_out(struct play *p)
{
	qsort(p->effect, p->neffects, sizeof(p->effect[0]), by_time);
	unite(p);
	for (unsigned i = 0; i < p->neffects; i++) {
		const struct play_effect *e = &p->effect[i];

		fputc('\t', p->out);
		for (unsigned h = 0; h < HOSTS_MAX; h++) {
			if (!(e->hosts >> h & 1))
				continue;
			if (h == HOST_WITNESS)
				fputs("w ", p->out);
			else if (h < NODES_MAX)
				fprintf(p->out, "r%u ", h + 1);
			else
				fprintf(p->out, "%c ", 'A' + h - HOST_CO0);
		}
		fputs(e->text, p->out);
		if (e->count)
			fprintf(p->out, " at %u", e->block);
		if (e->count > 1)
			fprintf(p->out, "-%u", e->block + e->count - 1);
		fputc('\n', p->out);
	}
	p->neffects = 0;
}

static char owner_name(const struct sim *s, const struct xbd_uuid *owner)
{
	static char names[INSTANCES_MAX];
	uint32_t inst;

	for (unsigned i = HOST_CO0; i < HOSTS_MAX; i++)
		if (s->host[i].gen)
			names[s->host[i].inst] = (char)('A' + i - HOST_CO0);
	memcpy(&inst, owner->b, sizeof(inst));
	return names[inst % INSTANCES_MAX];
}

static void watch_state(struct play *p, unsigned node, const struct xbd_state *st)
{
	struct play_seen *was = &p->seen[node];

	if (st->prom != was->prom && st->prom > 1)
		play_effect(p, 1u << node, "promised epoch %u to %c", st->prom,
			    owner_name(p->s, &st->owner));
	if (st->synced > was->synced && st->synced > 1)
		play_effect(p, 1u << node, "synced in epoch %u", st->synced);
	else if (st->synced < was->synced)
		play_effect(p, 1u << node, "back to epoch %u", st->synced);
	if (st->rec.bal != was->bal && st->rec.bal > 1)
		play_effect(p, 1u << node, "record of epoch %u", st->rec.bal);
	was->prom = st->prom;
	was->synced = st->synced;
	was->bal = st->rec.bal;
}

static const char *held(struct play *p, const struct mdisk *d, uint32_t block, uint64_t *ver)
{
	const struct mblock *b = mdisk_block(d, 0, block);

	*ver = b ? b->ver : 0;
	if (b && b->bad && !b->crc)
		return "placeholder";
	return b ? play_content(p, block, b->ver, b->crc) : "nothing";
}

/* Runs of blocks that changed to the same content are told as one. */
static void watch_blocks(struct play *p, unsigned node, const struct mdisk *d)
{
	struct play_seen *was = &p->seen[node];
	uint64_t ver;

	for (uint32_t b = 0, end; b < p->s->opt.blocks && b < PLAY_BLOCKS; b = end) {
		const struct mblock *m = mdisk_block(d, 0, b);
		const char *what;

		end = b + 1;
		if ((m ? m->ver : 0) == was->ver[b])
			continue;
		what = held(p, d, b, &was->ver[b]);
		for (; end < p->s->opt.blocks && end < PLAY_BLOCKS; end++) {
			const char *next = held(p, d, end, &ver);

			if (ver == was->ver[end] || strcmp(next, what) != 0)
				break;
			was->ver[end] = ver;
		}
		play_block_effect(p, 1u << node, what, b, end - b);
	}
}

void play_watch(struct play *p)
{
	for (unsigned i = 0; i < NODES_MAX; i++) {
		const struct mdisk *d = p->s->host[i].disk;
		struct play_seen *was = &p->seen[i];

		if (!d)
			continue;
		if (memcmp(&was->uuid, &d->uuid, sizeof(d->uuid)) != 0) {
			*was = (struct play_seen){.uuid = d->uuid};
			if (p->line)
				play_effect(p, 1u << i, "another disk");
		}
		if (!d->shard[0].used)
			continue;
		watch_state(p, i, &d->shard[0].state);
		watch_blocks(p, i, d);
	}
}

void play_note(const struct host *co, enum co_event what, uint8_t slot, uint64_t arg)
{
	static const char *const content[] = {"differs", "has torn writes",
					      "loses a doubtful write", "loses a complete write"};
	struct play *p = co->sim->play;
	uint8_t node = slot < XBD_SLOTS ? co->sim->holder[slot] : XBD_SLOT_NONE;
	uint32_t me = 1u << co->id, it = node < NODES_MAX ? 1u << node : 0;

	if (what == CO_EVENT_SERVING)
		play_effect(p, me, "serves epoch %lu", (unsigned long)arg);
	else if (what == CO_EVENT_SUSPENDED)
		play_effect(p, me, "has no quorum");
	else if (what == CO_EVENT_RESUMED)
		play_effect(p, me, "has a quorum again");
	else if (what == CO_EVENT_FENCED)
		play_effect(p, me, "fenced by epoch %lu", (unsigned long)arg);
	else if (what == CO_EVENT_WRITES_MISSING)
		play_effect(p, me, "finds acknowledged writes missing");
	else if (what == CO_EVENT_RESYNCED)
		play_effect(p, it, "resynced");
	else if (what == CO_EVENT_BAD_BLOCK)
		play_effect(p, me, "finds damage at %lu", (unsigned long)arg);
	else if (what >= CO_EVENT_DIFFERS && what <= CO_EVENT_WRITE_LOST)
		play_block_effect(p, it, content[what - CO_EVENT_DIFFERS], arg >> 32,
				  (uint32_t)arg - (uint32_t)(arg >> 32) + 1);
	else if (what == CO_EVENT_FAILED)
		play_effect(p, it, "out of service");
	else if (what == CO_EVENT_REPLICA_DOWN)
		play_effect(p, it, "missed by %c", 'A' + co->id - HOST_CO0);
}
