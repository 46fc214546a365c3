/* SPDX-License-Identifier: BSD-2-Clause */
/* A request begins when the client has made it, not when the event loop last read the clock. */
#include "world.h"

#include "volume/volume.h"

static void on_done(struct co_req *req)
{
	co_req_put(req);
}

static void on_release(struct co_req *req)
{
}

static void a_stall_backdates_no_request(void **state)
{
	static struct volume c;
	struct world *w = *state;
	struct loop loop = {.now_ns = w->now}; /* long ago */
	struct co_req req = {.kind = CO_FLUSH, .refs = 1, .done = on_done, .release = on_release};
	uint64_t made = loop_clock();

	assert_true(made > w->now);
	c.co = w->co;
	c.loop = &loop;
	volume_submit(&c, &req);
	assert_true(req.start_ns >= made);
	w->now = loop_clock();
	world_step(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_stall_backdates_no_request, world_setup_open,
						world_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
