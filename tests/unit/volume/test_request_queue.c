/* SPDX-License-Identifier: BSD-2-Clause */
/* Exports that must not hang, with a coordinator that does what the test says. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "volume/request_queue.h"

#define MS    1000000ull
#define SHARD (1u << 20)

static struct co_req *held[64];
static unsigned nheld;
static enum co_shard_phase phase[2];

void co_submit(struct co *co, uint64_t now_ns, struct co_req *req)
{
	assert_true(nheld < 64);
	req->refs++;
	held[nheld++] = req;
}

bool co_shard_status(const struct co *co, uint32_t index, struct co_shard_status *out)
{
	memset(out, 0, sizeof(*out));
	if (index > 1)
		return false;
	out->phase = phase[index];
	return true;
}

struct client {
	struct co_req req;
	unsigned done, released;
};

static void on_done(struct co_req *req)
{
	((struct client *)req)->done++;
	co_req_put(req);
}

static void on_release(struct co_req *req)
{
	((struct client *)req)->released++;
}

static struct request_queue queue;
static struct client client[64];

static int setup(void **state)
{
	nheld = 0;
	memset(client, 0, sizeof(client));
	phase[0] = phase[1] = CO_SERVING;
	return request_queue_init(&queue, NULL, SHARD, 100, 4);
}

static int teardown(void **state)
{
	request_queue_free(&queue);
	return 0;
}

static struct client *submit_request(unsigned i, uint64_t now, enum co_kind kind, uint64_t offset)
{
	client[i].req = (struct co_req){.kind = (uint8_t)kind,
					.refs = 1,
					.len = 4096,
					.offset = offset,
					.done = on_done,
					.release = on_release};
	request_queue_submit(&queue, now, &client[i].req);
	return &client[i];
}

/* The coordinator ends a request, and lets go of its buffer. */
static void co_end(unsigned i, int res)
{
	held[i]->res = res;
	held[i]->done(held[i]);
}

static void outcomes_pass_through(void **state)
{
	struct client *a = submit_request(0, 0, CO_WRITE, 0),
		      *b = submit_request(1, 0, CO_READ, SHARD);

	assert_int_equal(held[1]->offset, SHARD);
	co_end(1, -ENOSPC);
	assert_int_equal(b->done, 1);
	assert_int_equal(b->req.res, -ENOSPC);
	assert_int_equal(b->released, 0); /* the coordinator still has it */
	co_req_put(held[1]);
	assert_int_equal(b->released, 1);
	co_req_put(held[0]);
	co_end(0, 0);
	assert_int_equal(a->req.res, 0);
	assert_int_equal(a->released, 1);
	assert_true(request_queue_deadline(&queue) == UINT64_MAX);
}

static void requests_fail_after_the_time_and_only_where_it_is_due(void **state)
{
	struct client *a = submit_request(0, 0, CO_WRITE, 0),
		      *b = submit_request(1, 0, CO_WRITE, SHARD), *c;

	phase[0] = CO_SUSPENDED;
	request_queue_set_serving(&queue, 5 * MS, false);
	request_queue_set_serving(&queue, 50 * MS, false); /* the first time counts */
	assert_true(request_queue_deadline(&queue) == 105 * MS);
	request_queue_run(&queue, 104 * MS);
	assert_int_equal(a->done, 0);
	request_queue_run(&queue, 105 * MS);
	assert_int_equal(a->done, 1);
	assert_int_equal(a->req.res, -EIO);
	assert_int_equal(b->done, 0);
	/* From now on at once, but never from inside the submission. */
	c = submit_request(2, 106 * MS, CO_READ, 4096);
	assert_int_equal(nheld, 2);
	assert_int_equal(c->done, 0);
	assert_true(request_queue_deadline(&queue) == 0);
	request_queue_run(&queue, 106 * MS);
	assert_int_equal(c->done, 1);
	assert_int_equal(c->req.res, -EIO);
	assert_int_equal(c->released, 1);
	/* What the coordinator says later is nobody's business, but the buffer was its own. */
	assert_int_equal(a->released, 0);
	co_end(0, 0);
	co_req_put(held[0]);
	assert_int_equal(a->done, 1);
	assert_int_equal(a->released, 1);
	co_end(1, 0);
	co_req_put(held[1]);
	assert_int_equal(b->req.res, 0);
}

static void requests_work_again_once_the_volume_does(void **state)
{
	struct client *a;

	phase[0] = CO_SUSPENDED;
	request_queue_set_serving(&queue, MS, false);
	request_queue_run(&queue, 1000 * MS);
	phase[0] = CO_SERVING;
	request_queue_set_serving(&queue, 1001 * MS, true);
	a = submit_request(0, 1001 * MS, CO_WRITE, 0);
	assert_int_equal(nheld, 1);
	request_queue_run(&queue, 2000 * MS);
	assert_int_equal(a->done, 0);
	co_end(0, 0);
	co_req_put(held[0]);
	assert_int_equal(a->released, 1);
	/* A short outage is not added to an earlier one. */
	phase[0] = CO_SUSPENDED;
	request_queue_set_serving(&queue, 3000 * MS, false);
	assert_true(request_queue_deadline(&queue) == 3100 * MS);
}

static void more_requests_than_can_be_watched_wait(void **state)
{
	for (unsigned i = 0; i < 6; i++)
		submit_request(i, 0, CO_WRITE, 0);
	assert_int_equal(nheld, 6);
	assert_ptr_equal(held[4], &client[4].req);
	for (unsigned i = 0; i < 6; i++) {
		co_end(i, 0);
		co_req_put(held[i]);
		assert_int_equal(client[i].done, 1);
		assert_int_equal(client[i].released, 1);
	}
	submit_request(6, 0, CO_WRITE, 0);
	assert_ptr_not_equal(held[6], &client[6].req);
	co_end(6, 0);
	co_req_put(held[6]);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(outcomes_pass_through),
		T(requests_fail_after_the_time_and_only_where_it_is_due),
		T(requests_work_again_once_the_volume_does),
		T(more_requests_than_can_be_watched_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
