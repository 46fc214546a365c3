/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/steer.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/minmax.h"

/* ---- what stores want ------------------------------------------------------------------------ */

static bool uses_card(const struct server_address *a, size_t card)
{
	for (uint32_t i = 0; i < a->cards; i++)
		if (a->card[i] == card)
			return true;
	return false;
}

/* A rule leads to one queue: the first, should a store have several. */
void steer_find_want(const struct server *s, const struct server_plan *p, size_t card,
		     struct steer_want *out)
{
	memset(out, 0, sizeof(*out));
	out->kernel_queues = p->kernel_queues[card];
	for (size_t i = 0; i < p->seats && s->card[card].steers; i++) {
		const struct server_seat *seat = &p->seat[i];
		int at = server_find_address(s, seat->address);

		if (at < 0 || !seat->queues || !uses_card(&s->address[at], card))
			continue;
		out->rule[out->rules++] = (struct steering_rule){
			.port = seat->port,
			.ipv6 = strchr(seat->address, ':'),
			.queue = (uint32_t)__builtin_ctzll(seat->queues),
		};
	}
}

uint32_t steer_sum_stores(const struct server *s, const struct server_plan *p, size_t card)
{
	uint32_t sum = 0;

	for (const struct server_seat *seat = p->seat; seat < p->seat + p->seats; seat++) {
		const uint16_t flow[] = {seat->port, strchr(seat->address, ':') != NULL};
		int at = server_find_address(s, seat->address);

		if (at >= 0 && uses_card(&s->address[at], card))
			sum = crc32c(sum, flow, sizeof(flow));
	}
	return sum;
}

/* ---- rules ----------------------------------------------------------------------------------- */

static bool same_target(const struct steering_rule *a, const struct steering_rule *b)
{
	return a->port == b->port && a->ipv6 == b->ipv6 && a->queue == b->queue;
}

static bool was_there(const struct steer_before *b, const struct steering_rule *rule)
{
	for (uint32_t i = 0; i < b->was.rules; i++)
		if (b->was.rule[i].location == rule->location && same_target(&b->was.rule[i], rule))
			return true;
	return false;
}

static bool is_ours(const struct steer_before *b, const struct steering_rule *rule)
{
	for (uint32_t i = 0; i < b->ports; i++)
		if (b->port[i] == rule->port)
			return !was_there(b, rule);
	return false;
}

/* A rule for the same port that was there before us decides, wherever it leads. */
static bool has_rule(const struct steering *s, const struct steer_before *b,
		     const struct steering_rule *rule)
{
	for (uint32_t i = 0; i < s->rules; i++)
		if (same_target(&s->rule[i], rule) ||
		    (s->rule[i].port == rule->port && s->rule[i].ipv6 == rule->ipv6 &&
		     was_there(b, &s->rule[i])))
			return true;
	return false;
}

static bool is_wanted(const struct steer_want *want, const struct steering_rule *rule)
{
	for (uint32_t i = 0; i < want->rules; i++)
		if (same_target(&want->rule[i], rule))
			return true;
	return false;
}

bool steer_claim(struct steer_before *b, const struct steer_want *want)
{
	bool more = false;

	for (uint32_t i = 0; i < want->rules; i++) {
		bool there = false;

		for (uint32_t k = 0; k < b->ports; k++)
			there |= b->port[k] == want->rule[i].port;
		if (there || b->ports == SERVER_SEATS_MAX)
			continue;
		b->port[b->ports++] = want->rule[i].port;
		more = true;
	}
	return more;
}

/* ---- the table ------------------------------------------------------------------------------- */

/* Does the table lead to the first n queues in turn, as ethtool's "equal n" makes it? */
static bool is_spread(const struct steering *s, uint32_t n)
{
	for (uint32_t i = 0; i < s->table_len; i++)
		if (s->table[i] != i % n)
			return false;
	return true;
}

static uint32_t count_queues(const struct steering *s)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < s->table_len; i++)
		if (s->table[i] >= n)
			n = s->table[i] + 1;
	return n;
}

static bool same_table(const struct steering *a, const struct steering *b)
{
	return a->table_len == b->table_len &&
	       !memcmp(a->table, b->table, a->table_len * sizeof(a->table[0]));
}

/* ---- steps ----------------------------------------------------------------------------------- */

struct steps {
	struct steer_step *step;
	uint32_t n;
};

static struct steer_step *add_step(struct steps *s, enum steer_kind kind)
{
	XBD_ASSERT(s->n < STEER_STEPS_MAX);
	s->step[s->n] = (struct steer_step){.kind = kind};
	return &s->step[s->n++];
}

static void delete_rules(struct steps *s, const struct steering *now,
			 const struct steer_before *before, const struct steer_want *want)
{
	for (uint32_t i = 0; i < now->rules; i++)
		if (is_ours(before, &now->rule[i]) && !(want && is_wanted(want, &now->rule[i])))
			add_step(s, STEER_DELETE)->rule = now->rule[i];
}

uint32_t steer_undo_table(const struct steering *now, const struct steer_before *before,
			  struct steer_step *out)
{
	const struct steering *was = &before->was;
	struct steps s = {.step = out};

	/* the driver's own table has to be the driver's again: only then it follows changes */
	if (!same_table(now, was) && was->table_len)
		add_step(&s, is_spread(was, count_queues(was)) ? STEER_SPREAD_ALL : STEER_RESTORE);
	return s.n;
}

uint32_t steer_undo_steps(const struct steering *now, const struct steer_before *before,
			  struct steer_step *out)
{
	const struct steering *was = &before->was;
	struct steps s = {.step = out};

	delete_rules(&s, now, before, NULL);
	s.n += steer_undo_table(now, before, out + s.n);
	if (now->rules_on && !was->rules_on)
		add_step(&s, STEER_TURN_OFF);
	return s.n;
}

uint32_t steer_apply_steps(const struct steering *now, const struct steer_want *want,
			   const struct steer_before *before, struct steer_step *out)
{
	uint32_t queues = min_u64(want->kernel_queues, now->table_queues ?: UINT32_MAX);
	struct steps s = {.step = out};

	if (!want->rules)
		return steer_undo_steps(now, before, out);
	if (!now->rules_on)
		add_step(&s, STEER_TURN_ON);
	delete_rules(&s, now, before, want);
	for (uint32_t i = 0; i < want->rules; i++)
		if (!has_rule(now, before, &want->rule[i]))
			add_step(&s, STEER_ADD)->rule = want->rule[i];
	if (queues && now->table_len && !is_spread(now, queues))
		*add_step(&s, STEER_SPREAD) = (struct steer_step){
			.kind = STEER_SPREAD, .queues = queues, .table_len = now->table_len};
	return s.n;
}

void steer_text(const char *card, const struct steer_step *step, char *buf, size_t size)
{
	const struct steering_rule *r = &step->rule;

	switch (step->kind) {
	case STEER_TURN_ON:
	case STEER_TURN_OFF:
		snprintf(buf, size, "ethtool -K %s ntuple %s", card,
			 step->kind == STEER_TURN_ON ? "on" : "off");
		break;
	case STEER_DELETE:
		snprintf(buf, size, "ethtool -N %s delete %u", card, r->location);
		break;
	case STEER_ADD:
		snprintf(buf, size, "ethtool -N %s flow-type udp%c dst-port %u action %u", card,
			 r->ipv6 ? '6' : '4', r->port, r->queue);
		break;
	case STEER_SPREAD:
		snprintf(buf, size, "ethtool -X %s equal %u", card, step->queues);
		break;
	case STEER_SPREAD_ALL:
		snprintf(buf, size, "ethtool -X %s default", card);
		break;
	case STEER_RESTORE:
		snprintf(buf, size, "ethtool -X %s ... # restore the previous table", card);
		break;
	}
}

static int spread(const char *card, const struct steer_step *step)
{
	uint32_t table[STEERING_TABLE_MAX];

	for (uint32_t i = 0; i < step->table_len; i++)
		table[i] = i % step->queues;
	return steering_set_table(card, table, step->table_len);
}

int steer_run(const char *card, const struct steer_step *step, const struct steer_before *before)
{
	switch (step->kind) {
	case STEER_TURN_ON:
	case STEER_TURN_OFF:
		return steering_turn_rules(card, step->kind == STEER_TURN_ON);
	case STEER_DELETE:
		return steering_delete_rule(card, step->rule.location);
	case STEER_ADD:
		return steering_add_rule(card, &step->rule);
	case STEER_SPREAD:
		return spread(card, step);
	case STEER_SPREAD_ALL:
		return steering_set_table(card, NULL, 0);
	case STEER_RESTORE:
		return steering_set_table(card, before->was.table, before->was.table_len);
	}
	return 0;
}
