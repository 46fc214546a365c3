/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The speed of a refill, in virtual time. Node 2 lacks everything. All blocks, those of clients
 * too, cross one link with a rate and a buffer; a request to a node takes that node's round trip.
 */
#include <stdlib.h>
#include <string.h>

#include "base/bits.h"
#include "stores.h"

#define US	  1000ull
#define TARGET	  2u
#define GBIT_NS	  35000ull /* for a block with its headers */
#define NEAR_NS	  (200 * US)
#define FAR_NS	  (30 * MS)
#define FILL	  16384u
#define READS_MAX 65536u

struct flight {
	uint64_t at;
	struct held *h;
	struct flight *next;
};

static struct bench {
	struct world *w;
	uint32_t blocks;
	uint64_t block_ns, free_at; /* of the link */
	uint32_t buffered;	    /* blocks that it can queue */
	uint64_t rtt_ns[NODES];
	uint8_t cut;	    /* sources that do not reach the target */
	uint8_t mute;	    /* sources that send no data at all */
	uint32_t loss;	    /* one block in so many; 0 = none */
	uint64_t jitter_ns; /* round trips are longer by up to this much, for 20 ms at a time */
	uint32_t sent, dropped, through_owner;
	struct flight *flights; /* by time */
	bool has_client, reading;
	struct co_req read;
	uint8_t *read_buf;
	uint32_t nreads;
	uint64_t read_ns[READS_MAX];
} b;

static void schedule(struct held *h, uint64_t at)
{
	struct flight *f = malloc(sizeof(*f)), **place = &b.flights;

	assert_non_null(f);
	while (*place && (*place)->at <= at)
		place = &(*place)->next;
	*f = (struct flight){at, h, *place};
	*place = f;
}

static void cross_link(struct held *h, uint64_t rtt_ns)
{
	uint64_t start = b.free_at > b.w->now ? b.free_at : b.w->now;

	b.sent++;
	if (start - b.w->now > b.buffered * b.block_ns || (b.loss && b.sent % b.loss == 0)) {
		b.dropped++;
		world_drop(h);
		return;
	}
	b.free_at = start + b.block_ns;
	schedule(h, b.free_at + rtt_ns +
			    b.jitter_ns * (b.free_at / (20 * MS) * 2654435761u % 251) / 250);
}

static void perform_copy(const struct held *copy)
{
	const struct xbd_copy *order = copy->s.body;
	const struct xbd_copy_block *entry = order->block;

	FOR_BITS (i, copy->s.commit) {
		const struct pblock *from = &b.w->store[copy->node].block[copy->s.block + i];
		struct held *h = calloc(1, sizeof(*h));

		assert_non_null(h);
		assert_true(from->ver == entry->ver);
		h->node = order->target.port;
		h->s = copy->s;
		h->s.type = XBD_T_REPAIR;
		h->s.block += i;
		h->s.commit = entry->ver;
		h->s.ver2 = entry++->expect;
		h->s.body = from->data;
		h->s.crc = &from->crc;
		cross_link(h, b.rtt_ns[copy->node] + b.rtt_ns[h->node]);
	}
}

static void launch(struct held *h)
{
	bool for_client = b.reading && h->s.type == XBD_T_READ;

	if (h->s.type == XBD_T_COPY) {
		if (!((b.cut | b.mute) >> h->node & 1))
			perform_copy(h);
		world_drop(h);
	} else if (h->s.type == XBD_T_READ && (b.mute >> h->node & 1)) {
		world_drop(h);
	} else if (h->s.type == XBD_T_REPAIR || for_client) {
		b.through_owner += !for_client;
		cross_link(h, b.rtt_ns[h->node]);
	} else {
		schedule(h, b.w->now + b.rtt_ns[h->node]);
	}
}

static void note_read(struct co_req *req)
{
	assert_int_equal(req->res, 0);
	assert_true(b.nreads < READS_MAX);
	b.read_ns[b.nreads++] = b.w->now - req->start_ns;
	co_req_put(req);
}

static void release_read(struct co_req *req)
{
	b.reading = false;
}

static void step(void)
{
	struct world *w = b.w;
	uint64_t at;

	if (b.has_client && !b.reading) {
		b.read = (struct co_req){.kind = CO_READ,
					 .refs = 1,
					 .len = BLOCK,
					 .buf = b.read_buf,
					 .done = note_read,
					 .release = release_read};
		b.reading = true;
		co_submit(w->co, w->now, &b.read);
		world_step(w);
	}
	while (w->held)
		launch(world_take(w, w->held->node, w->held->s.type));
	at = co_deadline(w->co);
	w->now = b.flights && b.flights->at < at ? b.flights->at : at;
	while (b.flights && b.flights->at <= w->now) {
		struct flight *f = b.flights;

		b.flights = f->next;
		world_answer(w, f->h);
		free(f);
	}
	world_step(w);
}

static void run_for(uint64_t ns)
{
	for (uint64_t end = b.w->now + ns; b.w->now < end;)
		step();
}

static int setup(void **state)
{
	world_setup(state);
	memset(&b, 0, sizeof(b));
	b.w = *state;
	b.blocks = FILL;
	b.block_ns = GBIT_NS;
	b.buffered = 128;
	b.rtt_ns[0] = b.rtt_ns[1] = NEAR_NS;
	b.rtt_ns[TARGET] = FAR_NS;
	b.read_buf = aligned_alloc(BLOCK, BLOCK);
	for (uint32_t i = 0; i < NODES; i++)
		b.w->store[i].copies = true;
	return 0;
}

static int teardown(void **state)
{
	while (b.flights) {
		struct flight *f = b.flights;

		b.flights = f->next;
		world_drop(f->h);
		free(f);
	}
	free(b.read_buf);
	return world_teardown(state);
}

/* The volume serves without the target. */
static void open_volume(void)
{
	static const uint8_t timed[] = {XBD_T_LEASE, XBD_T_LIST, XBD_T_READ, XBD_T_REPAIR,
					XBD_T_COPY};
	struct world *w = b.w;

	for (uint32_t i = 0; i < TARGET; i++) {
		for (uint32_t k = 0; k < b.blocks; k++)
			store_put(&w->store[i], k, XBD_VER(1, 1 + k), (uint8_t)(1 + k % 255));
		w->store[i].st.comp = XBD_VER(1, b.blocks);
	}
	w->store[TARGET].silent = true;
	w->cfg.ops_max = 0;
	world_new_co(w);
	co_open(w->co, w->now);
	world_run(w, 400 * MS);
	assert_true(co_is_serving(w->co));
	for (uint32_t i = 0; i < NODES; i++)
		for (unsigned k = 0; k < sizeof(timed); k++)
			world_hold(w, i, timed[k]);
	run_for(500 * MS);
}

/* Returns the percentage of the link's rate, from the first LIST to the last reply. */
static uint64_t refill(void)
{
	struct world *w = b.w;
	uint64_t began = w->now;

	w->store[TARGET].silent = false;
	while (!w->store[TARGET].got[XBD_T_LIST] && w->now < began + 1000 * MS)
		step();
	began = w->now;
	b.nreads = 0;
	while (world_counters(w)->repairs < b.blocks && w->now < began + 20000 * MS)
		step();
	for (uint32_t k = 0; k < b.blocks; k++)
		assert_true(store_is(&w->store[TARGET], k, (uint8_t)(1 + k % 255)));
	print_message("%llu ms; %u of %u blocks dropped, %u through the owner\n",
		      (unsigned long long)(w->now - began) / MS, b.dropped, b.sent,
		      b.through_owner);
	return 100 * b.blocks * b.block_ns / (w->now - began);
}

/* The sources (bits) that are reported not to reach the target. */
static unsigned reported_sources(void)
{
	return co_is_path_broken(b.w->co, 0, TARGET) | co_is_path_broken(b.w->co, 1, TARGET) << 1;
}

static void a_far_replica_is_filled_at_the_rate_of_its_link_past_the_owner(void **state)
{
	b.blocks = 2 * FILL;
	open_volume();
	assert_in_range(refill(), 70, 100);
	assert_int_equal(b.through_owner, 0);
	assert_in_range(b.dropped, 0, b.sent / 50);
	assert_int_equal(world_counters(b.w)->direct_repairs, b.blocks);
}

static void a_slow_link_is_filled_but_not_flooded(void **state)
{
	b.block_ns = 10 * GBIT_NS;
	open_volume();
	assert_in_range(refill(), 70, 100);
	assert_int_equal(b.dropped, 0);
}

static void a_lossy_link_does_not_send_the_data_through_the_owner(void **state)
{
	b.loss = 331;
	b.blocks = 2 * FILL;
	open_volume();
	assert_in_range(refill(), 60, 100);
	assert_in_range(b.through_owner, 0, b.blocks / 100);
	assert_int_equal(reported_sources(), 0);
}

static void jitter_is_not_taken_for_a_queue(void **state)
{
	b.jitter_ns = 5 * MS;
	b.blocks = 2 * FILL;
	open_volume();
	assert_in_range(refill(), 60, 100);
}

static void a_shallow_buffer_is_not_flooded(void **state)
{
	b.buffered = 11;
	b.rtt_ns[TARGET] = NEAR_NS;
	open_volume();
	assert_in_range(refill(), 60, 100);
	assert_in_range(b.dropped, 0, b.sent / 20);
}

static void a_target_without_a_route_is_filled_through_the_owner_pipelined_alike(void **state)
{
	b.w->store[TARGET].copies = false;
	b.blocks = 2 * FILL;
	open_volume();
	assert_in_range(refill(), 70, 100);
	assert_int_equal(b.w->store[0].got[XBD_T_COPY] + b.w->store[1].got[XBD_T_COPY], 0);
}

static void nodes_that_do_not_reach_each_other_cost_little_time(void **state)
{
	b.cut = 0x3;
	b.blocks = 2 * FILL;
	open_volume();
	assert_in_range(refill(), 50, 100);
	assert_int_equal(world_counters(b.w)->direct_repairs, 0);
	assert_int_equal(reported_sources(), 0x3);
}

static void a_source_that_reaches_the_target_is_preferred(void **state)
{
	b.cut = 0x1;
	open_volume();
	refill();
	assert_in_range(b.through_owner, 1, XBD_OP_BLOCKS); /* the control run */
	assert_int_equal(reported_sources(), 0x1);
}

static void a_source_whose_disk_hangs_is_not_reported_as_cut_off(void **state)
{
	b.mute = 0x1;
	open_volume();
	assert_in_range(refill(), 20, 100);
	assert_int_equal(reported_sources(), 0);
}

static void a_source_with_a_route_is_preferred(void **state)
{
	b.w->store[0].copies = false;
	open_volume();
	refill();
	assert_int_equal(b.through_owner, 0);
}

static void a_near_source_is_preferred(void **state)
{
	b.rtt_ns[0] = FAR_NS;
	b.rtt_ns[TARGET] = NEAR_NS;
	open_volume();
	refill();
	assert_int_equal(b.w->store[0].got[XBD_T_COPY], 0);
}

static void a_source_that_sends_nothing_is_replaced(void **state)
{
	b.mute = 0x1;
	b.w->store[TARGET].copies = false;
	open_volume();
	assert_in_range(refill(), 20, 100);
}

static void the_direct_way_is_taken_again_when_it_works(void **state)
{
	b.cut = 0x3;
	b.block_ns = 10 * GBIT_NS;
	open_volume();
	b.w->store[TARGET].silent = false;
	run_for(1000 * MS);
	assert_true(b.through_owner > 0);
	assert_int_equal(reported_sources(), 0x3);
	b.cut = 0;
	refill();
	assert_int_equal(reported_sources(), 0);
	assert_in_range(b.through_owner, 1, b.blocks / 3);
}

static int compare_ns(const void *x, const void *y)
{
	return (*(const uint64_t *)x > *(const uint64_t *)y) -
	       (*(const uint64_t *)x < *(const uint64_t *)y);
}

static uint64_t read_p99_ns(void)
{
	assert_true(b.nreads >= 1000);
	qsort(b.read_ns, b.nreads, sizeof(*b.read_ns), compare_ns);
	return b.read_ns[b.nreads * 99 / 100];
}

static void the_99th_percentile_of_a_client_at_most_doubles(void **state)
{
	uint64_t before;

	b.rtt_ns[TARGET] = NEAR_NS;
	b.has_client = true;
	open_volume();
	before = read_p99_ns();
	assert_in_range(refill(), 25, 100);
	assert_in_range(read_p99_ns(), before, 2 * before);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_far_replica_is_filled_at_the_rate_of_its_link_past_the_owner),
		TEST(a_slow_link_is_filled_but_not_flooded),
		TEST(a_lossy_link_does_not_send_the_data_through_the_owner),
		TEST(jitter_is_not_taken_for_a_queue),
		TEST(a_shallow_buffer_is_not_flooded),
		TEST(a_target_without_a_route_is_filled_through_the_owner_pipelined_alike),
		TEST(nodes_that_do_not_reach_each_other_cost_little_time),
		TEST(a_source_that_reaches_the_target_is_preferred),
		TEST(a_source_whose_disk_hangs_is_not_reported_as_cut_off),
		TEST(a_source_with_a_route_is_preferred),
		TEST(a_near_source_is_preferred),
		TEST(a_source_that_sends_nothing_is_replaced),
		TEST(the_direct_way_is_taken_again_when_it_works),
		TEST(the_99th_percentile_of_a_client_at_most_doubles),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
