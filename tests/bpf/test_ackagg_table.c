/* SPDX-License-Identifier: BSD-2-Clause */
/* Aggregated ACKs against ACKs that are counted one by one, also by several threads. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "ackagg_writes.h"
#include "tests/by_length.h"

#define HISTORIES 1000000u
#define NODES	  6u /* one of them holds no replica of the shard */

/* What should become of it, told from what is known without the table. */
static int expected(struct plain *p, uint32_t node, const struct xbd_ack *a)
{
	uint32_t bit = 1u << node, vote = a->flags & XBD_F_VOTER ? bit : 0;
	bool was, is;

	if (a->status)
		return XBD_ACKAGG_UNCLEAN;
	if (!p || !p->open || node >= XBD_REPLICAS_MAX)
		return XBD_ACKAGG_UNKNOWN;
	if ((p->acked & bit) && (p->voted & vote) == vote)
		return XBD_ACKAGG_AGAIN;
	was = __builtin_popcount(p->voted & p->voters) >= p->need;
	p->acked |= bit;
	p->voted |= vote;
	is = __builtin_popcount(p->voted & p->voters) >= p->need;
	if (is && !was)
		return XBD_ACKAGG_COMPLETES;
	return p->urgent & bit ? XBD_ACKAGG_URGENT : XBD_ACKAGG_NOTED;
}

static void expect_same_masks(void)
{
	for (unsigned i = 0; i < OPS; i++)
		if (op[i].open)
			assert_int_equal((uint16_t)slot_of(&op[i])->word,
					 op[i].acked | op[i].voted << XBD_ACKAGG_VOTE_SHIFT);
}

static void any_history_completes_the_same_writes(void **state)
{
	unsigned seen[XBD_ACKAGG_END] = {0};

	rng_seed();
	table = calloc(XBD_ACKAGG_SLOTS, sizeof(*table));
	for (unsigned h = 0; h < HISTORIES; h++) {
		retire(&op[h % OPS]);
		publish(&op[h % OPS]);
		for (unsigned k = rng(16); k; k--) {
			struct plain *p;
			struct xbd_ack a = some_ack(&p);
			uint32_t node = rng(NODES), slot = rng(16) ? node : rng(NODES);
			int got = xbd_ackagg_record(&table[xbd_ackagg_index(SHARD, a.ver)], SHARD,
						    node, slot, &a);

			/* in another's name it counts for nobody */
			assert_int_equal(got, expected(slot == node ? p : NULL, node, &a));
			seen[got]++;
		}
		expect_same_masks();
	}
	for (int i = 0; i < XBD_ACKAGG_END; i++)
		assert_true(seen[i] > 1000);
	for (unsigned i = 0; i < OPS; i++)
		retire(&op[i]);
	free(table);
}

/* ---- several processors ---- */

static uint64_t current; /* newest version in the one slot that is used */
static bool stop;

/* Acknowledges what is and what was in the slot, each version from one replica only. */
static void *acknowledge(void *arg)
{
	uint64_t lag = (uint64_t)(uintptr_t)arg;

	while (!__atomic_load_n(&stop, __ATOMIC_RELAXED)) {
		uint64_t n = __atomic_load_n(&current, __ATOMIC_RELAXED) - lag;
		struct xbd_ack a = {.ver = n * XBD_ACKAGG_SLOTS, .block = 1, .count = 1};

		uint32_t slot = (uint32_t)(n % XBD_REPLICAS_MAX);

		(void)xbd_ackagg_record(&table[0], 0, slot, slot, &a);
	}
	return NULL;
}

static void a_late_ack_never_counts_for_the_next_write(void **state)
{
	struct xbd_ackagg_op *s;
	pthread_t thread[3];
	unsigned noted = 0, ops = by_length(400000, 2000000);

	table = s = calloc(XBD_ACKAGG_SLOTS, sizeof(*table));
	current = 10;
	stop = false;
	for (uintptr_t i = 0; i < 3; i++)
		assert_int_equal(pthread_create(&thread[i], NULL, acknowledge, (void *)i), 0);
	for (uint64_t n = 11; n < ops; n++) {
		uint16_t mask;

		s->ver = n * XBD_ACKAGG_SLOTS;
		s->block = 1;
		s->count = 1;
		s->need = 1;
		for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
			s->node[i] = i;
		xbd_ackagg_open_slot(s);
		__atomic_store_n(&current, n, __ATOMIC_RELAXED);
		for (unsigned k = (unsigned)n % 64; k; k--)
			__asm__ volatile("");
		if (n % 256 == 0) /* with one processor for all of us, too */
			sched_yield();
		mask = (uint16_t)__atomic_load_n(&s->word, __ATOMIC_ACQUIRE);
		xbd_ackagg_close_slot(s);
		assert_true(mask == 0 || mask == 1u << n % XBD_REPLICAS_MAX);
		noted += mask != 0;
	}
	stop = true;
	for (unsigned i = 0; i < 3; i++)
		pthread_join(thread[i], NULL);
	print_message("%u of %u acknowledged in time\n", noted, ops);
	assert_true(noted > 100);
	free(table);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_history_completes_the_same_writes),
		cmocka_unit_test(a_late_ack_never_counts_for_the_next_write),
	};

	return cmocka_run_group_tests_name("fold", tests, NULL, NULL);
}
