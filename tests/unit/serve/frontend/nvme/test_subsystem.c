/* SPDX-License-Identifier: BSD-2-Clause */
/* Controllers and their queues, on a volume in memory. */
#include "fixture.h"

static void data_can_follow_an_r2t_in_pieces(void **state)
{
	const struct host_reply *r = execute(io, transfer(NVME_WRITE, 63, sizeof(data)), 0);

	assert_int_equal(r->requested, sizeof(data));
	host_send_data(io, 0, data, 1000);
	settle();
	assert_int_equal(memory.by_kind[CO_WRITE], 0);
	host_send_data(io, 1000, data + 1000, sizeof(data) - 1000);
	settle();
	assert_int_equal(host_receive(io)->status, NVME_SUCCESS);
	r = execute(io, transfer(NVME_READ, 63, sizeof(data)), 0);
	assert_true(!r->status && r->len == sizeof(data));
	assert_memory_equal(r->data, data, sizeof(data));
	host_send_data(io, 0, data, 1000);
	settle();
	assert_non_null(io->fault);
}

static void a_damaged_write_fails_alone(void **state)
{
	host_send(io, transfer(NVME_WRITE, 0, BLOCK), data, BLOCK);
	io->in[io->in_tail - 100] ^= 1;
	settle();
	assert_int_equal(host_receive(io)->status, NVME_TRANSIENT_TRANSPORT_ERROR);

	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), 0)->requested, BLOCK);
	host_send_data(io, 0, data, 1000);
	io->in[io->in_tail - 100] ^= 1;
	host_send_data(io, 1000, data, BLOCK - 1000);
	settle();
	assert_int_equal(host_receive(io)->status, NVME_TRANSIENT_TRANSPORT_ERROR);
	assert_int_equal(memory.by_kind[CO_WRITE], 0);
	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status, NVME_SUCCESS);
}

static void a_damaged_header_ends_the_path(void **state)
{
	host_send(io, transfer(NVME_WRITE, 0, BLOCK), data, BLOCK);
	io->in[io->in_head + 48] ^= 1; /* the block's number */
	settle();
	assert_true(io->fault && admin->fault);
	assert_int_equal(memory.by_kind[CO_WRITE], 0);
}

static void a_malformed_pdu_and_all_after_it_are_ignored(void **state)
{
	static const struct nvme_pdu wrong[] = {{NVME_PDU_COMMAND, 0, 8, 0, 8},
						{NVME_PDU_COMMAND, 0, 72, 8, 80},
						{NVME_PDU_H2C_TERM, 0, 8, 0, 8}};
	static struct nvme_queue q;
	struct nvme_input in;

	for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
		uint8_t bytes[80] = {0};

		host_initialize(&q, 0);
		assert_false(nvme_queue_take(&q, &in) || q.fault);
		host_feed(&q, memcpy(bytes, &wrong[i], sizeof(*wrong)), wrong[i].len);
		assert_true(!nvme_queue_take(&q, &in) && q.fault);
		assert_int_equal(host_feed(&q, bytes, 1), 0);
	}
	host_initialize(&q, 0);
	host_send(&q, transfer(NVME_WRITE, 0, BLOCK), data, BLOCK);
	nvme_queue_fail(&q, "it was revoked");
	assert_false(nvme_queue_take(&q, &in));
}

static void damaged_data_ends_an_admin_queue(void **state)
{
	host_send(admin, (struct nvme_sqe){NVME_KEEP_ALIVE}, data, BLOCK);
	admin->in[admin->in_tail - 100] ^= 1;
	settle();
	assert_true(io->fault && admin->fault);
}

static void errors_keep_the_path_but_fencing_ends_it(void **state)
{
	assert_int_equal(execute(io, transfer(NVME_READ, SIZE / BLOCK, BLOCK), 0)->status,
			 NVME_LBA_OUT_OF_RANGE);
	memory.fail_to = SIZE;
	memory.fail_res = -EIO;
	assert_int_equal(execute(io, transfer(NVME_READ, 0, BLOCK), 0)->status, NVME_READ_ERROR);
	memory.fail_res = -ENOSPC;
	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status,
			 NVME_CAPACITY_EXCEEDED);
	memory.fail_res = -XBD_EFENCED;
	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status, HOST_NO_REPLY);
	assert_non_null(admin->fault);
}

static void a_full_queue_is_served_with_few_buffers(void **state)
{
	unsigned replies = 0;

	for (uint32_t i = 0; i < NVME_QUEUE_DEPTH - 1; i++)
		host_send(io, transfer(NVME_READ, i, sizeof(data)), NULL, 0);
	for (int round = 0; round < 1000; round++) {
		settle();
		while (host_receive(io)->status == NVME_SUCCESS)
			replies++;
	}
	assert_int_equal(replies, NVME_QUEUE_DEPTH - 1);
}

static void a_successor_waits_for_the_last_write_of_a_dead_path(void **state)
{
	struct nvme_queue *next = queues + 3;

	connect_client(queues + 2, "web", 2);
	assert_int_equal(execute(next, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status,
			 NVME_ANA_INACCESSIBLE);
	host_send(io, transfer(NVME_WRITE, 0, BLOCK), data, BLOCK);
	run_queues();
	run_queues();
	memory.now_ns += KEEP_ALIVE_MS * NS_MS - 1;
	host_send(queues + 2, (struct nvme_sqe){NVME_KEEP_ALIVE}, NULL, 0);
	run_queues();
	assert_null(io->fault);
	memory.now_ns++;
	run_queues();
	run_queues();
	assert_true(io->fault && next->controller->path.state == BLK_PATH_STANDBY);
	settle();
	assert_int_equal(execute(next, transfer(NVME_WRITE, 0, BLOCK), BLOCK)->status, 0);
}

static void a_queue_joins_only_a_controller_of_its_client(void **state)
{
	host_attach(&subsystem, queues + 2, "web", 2, KEEP_ALIVE_MS, 0);
	host_attach(&subsystem, queues + 3, "other", 2, HOST_IO_QUEUE, 0);
	assert_non_null(queues[3].fault);
	host_attach(&subsystem, queues + 3, "web", 1, HOST_IO_QUEUE, 0);
	assert_non_null(queues[3].fault);
	host_attach(&subsystem, queues + 3, "web", 3, 0, 0);
	assert_string_equal(queues[3].fault, "its keep-alive timeout must be 1 to 300 s");
}

static void enable_events(struct nvme_queue *q)
{
	execute(q,
		(struct nvme_sqe){NVME_SET_FEATURES, .dw10 = 0x0b,
				  .dw11 = NVME_EVENT_ANA | NVME_EVENT_NAMESPACE},
		0);
}

/* The log page that it names; 0 = the request waits. */
static uint64_t request_event(struct nvme_queue *q)
{
	const struct host_reply *r = execute(q, (struct nvme_sqe){NVME_ASYNC_EVENT}, 0);

	return r->status == HOST_NO_REPLY ? 0 : r->result >> 16;
}

/* Sends keep-alives, and returns the seconds until the event that was requested; 0 = none came. */
static unsigned await_event(struct nvme_queue *q)
{
	for (unsigned seconds = 1; seconds <= 200; seconds++) {
		memory.now_ns += NS_S;
		if (q != admin)
			execute(admin, (struct nvme_sqe){NVME_KEEP_ALIVE}, 0);
		assert_int_equal(execute(q, (struct nvme_sqe){NVME_KEEP_ALIVE}, 0)->status, 0);
		if (host_receive(q)->status != HOST_NO_REPLY)
			return seconds;
	}
	return 0;
}

static void a_new_size_is_announced_before_the_path_is_and_repeated(void **state)
{
	enable_events(admin);
	blk.cfg.size += BLOCK;
	assert_int_equal(request_event(admin), NVME_LOG_CHANGED_NAMESPACES);
	assert_int_equal(request_event(admin), NVME_LOG_ANA);
	for (unsigned seconds = 2; seconds <= 128; seconds *= 2) {
		assert_int_equal(request_event(admin), 0);
		assert_int_equal(await_event(admin), seconds <= 64 ? seconds : 0);
	}
}

static void a_path_that_becomes_active_is_scanned_once_more(void **state)
{
	assert_int_equal(request_event(admin), 0);
	enable_events(admin);
	assert_int_equal(host_receive(admin)->result >> 16, NVME_LOG_ANA);
	assert_int_equal(request_event(admin), NVME_LOG_CHANGED_NAMESPACES);
	assert_int_equal(request_event(admin), 0);
	assert_int_equal(await_event(admin), 0);
}

static void a_standby_withholds_a_size_that_may_be_old(void **state)
{
	const struct nvme_sqe identify = {NVME_IDENTIFY, .nsid = 1, .sgl_len = NVME_PAGE_BYTES};
	struct nvme_queue *standby = queues + 2;

	connect_client(standby, "web", 2);
	enable_events(standby);
	doubts_size = true;
	assert_int_equal(execute(standby, identify, 0)->status, NVME_INTERRUPTED);
	assert_int_equal(nvme_get(execute(admin, identify, 0)->data, 8), SIZE / BLOCK);
	assert_int_equal(request_event(standby), 0);
	assert_int_equal(await_event(standby), 0);
	doubts_size = false;
	assert_int_equal(await_event(standby), 1);
	assert_int_equal(nvme_get(execute(standby, identify, 0)->data, 8), SIZE / BLOCK);
	blk.cfg.size += BLOCK;
	assert_int_equal(request_event(standby), NVME_LOG_CHANGED_NAMESPACES);
	assert_int_equal(request_event(standby), 0);
	assert_int_equal(await_event(standby), 0);
}

static void a_timeout_is_reported_also_for_a_standby(void **state)
{
	connect_client(queues + 2, "web", 2);
	assert_true(reports == 1 && !expiries);
	memory.now_ns += KEEP_ALIVE_MS * NS_MS;
	settle();
	assert_true(reports == 3 && expiries == 2);
}

static void requests_keep_a_path_alive(void **state)
{
	for (int i = 0; i < 3; i++) {
		memory.now_ns += (KEEP_ALIVE_MS - 1) * NS_MS;
		assert_int_equal(execute(io, transfer(NVME_READ, 0, BLOCK), 0)->status,
				 NVME_SUCCESS);
	}
}

/* It gets no buffer before its client has gone, and must not run afterwards. */
static void a_dead_paths_write_that_waits_is_dropped(void **state)
{
	uint64_t issued;

	while (!io->is_stalled) {
		host_send(io, transfer(NVME_WRITE, 0, sizeof(data)), data, sizeof(data));
		run_queues();
	}
	run_queues();
	issued = memory.by_kind[CO_WRITE];
	nvme_queue_fail(admin, NVME_DISCONNECTED);
	for (int round = 0; round < 4; round++)
		run_queues();
	assert_false(list_is_empty(&subsystem.controllers));
	settle();
	assert_true(list_is_empty(&subsystem.controllers) && memory.by_kind[CO_WRITE] == issued);
}

static void a_disconnect_is_no_timeout(void **state)
{
	connect_client(queues + 2, "web", 2);
	nvme_queue_fail(queues + 2, NVME_DISCONNECTED);
	settle();
	assert_int_equal(reports, 1);
	nvme_queue_fail(admin, NVME_DISCONNECTED);
	settle();
	assert_true(reports == 2 && !expiries);
}

static void attach_as(struct nvme_queue *q, const char *nqn, uint16_t controller)
{
	struct nvme_greeting g = {0};

	host_initialize(q, 0);
	host_connect(q, "nqn.host", nqn, controller, KEEP_ALIVE_MS);
	nvme_greeting_run(&g, q);
	nvme_greeting_admit(&g, q, 2, NULL, NULL);
	host_receive(q);
	nvme_queue_attach(&subsystem, q, &g, "web", false);
}

static void a_controller_keeps_the_nqn_that_it_was_asked_for(void **state)
{
	const struct nvme_sqe identify = {NVME_IDENTIFY, .sgl_len = NVME_PAGE_BYTES, .dw10 = 1};
	const char *nqn = NVME_UUID_NQN HOST_UUID ":g7:m2-ab";
	const struct host_reply *r = execute(admin, identify, 0);

	assert_memory_equal(r->data + 24, "xbd     ", 8);
	attach_as(queues + 2, NVME_UUID_NQN "02000000-0000-0000-0000-000000000000", 0);
	assert_string_equal(queues[2].fault, "it asks for another subsystem");
	attach_as(queues + 2, nqn, 0);
	r = execute(queues + 2, identify, 0);
	assert_memory_equal(r->data + 24, "xbd volume ", 11);
	assert_string_equal((const char *)r->data + 768, nqn);
	attach_as(queues + 3, NVME_UUID_NQN HOST_UUID ":g7:m1-ab", 2);
	assert_non_null(queues[3].fault);
	attach_as(queues + 3, nqn, 2);
	assert_null(queues[3].fault);
}

static void a_client_has_a_bounded_number_of_controllers(void **state)
{
	struct nvme_queue *more = calloc(NVME_CLIENT_CONTROLLERS_MAX, sizeof(*more));
	struct nvme_queue *last = more + NVME_CLIENT_CONTROLLERS_MAX - 1;

	host_attach(&subsystem, more, "web", 1, KEEP_ALIVE_MS, 0);
	assert_string_equal(more->fault, "its controller ID is in use");
	host_attach(&subsystem, more, "web", 2, NVME_KEEP_ALIVE_MAX_MS + 1, 0);
	assert_non_null(more->fault);
	for (struct nvme_queue *q = more; q <= last; q++) {
		host_attach(&subsystem, q, "web", (uint16_t)(2 + q - more), KEEP_ALIVE_MS, 0);
		assert_int_equal(!q->fault, q != last);
	}
	for (struct nvme_queue *q = more; q <= last; q++) {
		nvme_queue_fail(q, NVME_DISCONNECTED);
		nvme_queue_detach(q);
	}
	free(more);
}

static void a_dead_controller_takes_no_io_queue(void **state)
{
	host_attach(&subsystem, queues + 2, "web", 2, KEEP_ALIVE_MS, 0);
	nvme_controller_close(queues[2].controller, "revoked");
	host_attach(&subsystem, queues + 3, "web", 2, HOST_IO_QUEUE, 0);
	assert_non_null(queues[3].fault);
}

static void a_shutdown_or_reset_ends_the_path(void **state)
{
	struct nvme_sqe set = {NVME_FABRICS, .nsid = NVME_PROPERTY_SET, .dw11 = 0x14, .dw12 = 1};

	assert_int_equal(execute(admin, set, 0)->status, NVME_SUCCESS);
	assert_true(blk_has_path(&blk, BLK_PATH_ACTIVE));
	set.dw12 = 0;
	assert_int_equal(execute(admin, set, 0)->status, NVME_SUCCESS);
	assert_true(io->fault && !admin->fault && !blk_has_path(&blk, BLK_PATH_ACTIVE));
}

static void the_shutdown_is_answered_after_the_io_queue_has_closed(void **state)
{
	const struct nvme_sqe set = {NVME_FABRICS, .nsid = NVME_PROPERTY_SET, .dw11 = 0x14,
				     .dw12 = 0x4001};

	nvme_queue_fail(io, NVME_DISCONNECTED);
	settle();
	assert_false(blk_has_path(&blk, BLK_PATH_ACTIVE));
	assert_int_equal(execute(admin, set, 0)->status, NVME_SUCCESS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(data_can_follow_an_r2t_in_pieces),
		TEST(a_damaged_write_fails_alone),
		TEST(a_damaged_header_ends_the_path),
		TEST(a_malformed_pdu_and_all_after_it_are_ignored),
		TEST(damaged_data_ends_an_admin_queue),
		TEST(errors_keep_the_path_but_fencing_ends_it),
		TEST(a_full_queue_is_served_with_few_buffers),
		TEST(a_successor_waits_for_the_last_write_of_a_dead_path),
		TEST(a_queue_joins_only_a_controller_of_its_client),
		TEST(a_new_size_is_announced_before_the_path_is_and_repeated),
		TEST(a_path_that_becomes_active_is_scanned_once_more),
		TEST(a_standby_withholds_a_size_that_may_be_old),
		TEST(a_timeout_is_reported_also_for_a_standby),
		TEST(requests_keep_a_path_alive),
		TEST(a_dead_paths_write_that_waits_is_dropped),
		TEST(a_disconnect_is_no_timeout),
		TEST(a_controller_keeps_the_nqn_that_it_was_asked_for),
		TEST(a_client_has_a_bounded_number_of_controllers),
		TEST(a_dead_controller_takes_no_io_queue),
		TEST(a_shutdown_or_reset_ends_the_path),
		TEST(the_shutdown_is_answered_after_the_io_queue_has_closed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
