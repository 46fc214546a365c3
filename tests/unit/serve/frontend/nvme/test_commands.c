/* SPDX-License-Identifier: BSD-2-Clause */
/* Single commands and PDUs, valid and not. */
#include "fixture.h"
#include "serve/frontend/nvme/name.h"

#define TIB (1ull << 40)

static struct co_req *caught;

static void catch_request(void *ctx, struct co_req *req)
{
	caught = req;
}

static struct nvme_sqe discard(uint64_t first, uint32_t count, uint32_t attributes)
{
	memset(data, 0, 16);
	nvme_put(data + 4, 4, count);
	nvme_put(data + 8, 8, first);
	return (struct nvme_sqe){NVME_DATASET_MANAGEMENT, .nsid = 1, .dw11 = attributes};
}

static void addresses_have_64_bits(void **state)
{
	const uint64_t offset = 3 * TIB + BLOCK, first = offset / 512;
	const struct nvme_sqe write = {NVME_WRITE, .nsid = 1, .dw10 = (uint32_t)first,
				       .dw11 = first >> 32, .dw12 = 7};
	struct nvme_sqe sqes[] = {write, write, write, discard(first, 8, 4)};
	const uint32_t lens[] = {BLOCK, 0, 0, 16};

	sqes[1].opcode = NVME_READ;
	sqes[1].sgl_len = BLOCK;
	sqes[2].opcode = NVME_WRITE_ZEROES;
	blk.cfg.size = 4 * TIB;
	blk.cfg.sector_size = 512;
	blk.cfg.submit = catch_request;
	settle();
	for (size_t i = 0; i < 4; i++) {
		caught = NULL;
		execute(io, sqes[i], lens[i]);
		assert_non_null(caught);
		assert_int_equal(caught->offset, offset);
		assert_int_equal(caught->len, BLOCK);
		caught->res = -EIO;
		caught->done(caught);
		settle();
		assert_int_equal(host_receive(io)->status,
				 i == 1 ? NVME_READ_ERROR : NVME_WRITE_FAULT);
	}
	/* Its product with the block size wraps to 0. */
	assert_int_equal(execute(io, discard(1ull << 55, 8, 4), 16)->status, NVME_LBA_OUT_OF_RANGE);
}

static void invalid_commands_change_nothing(void **state)
{
	const struct nvme_sqe write = transfer(NVME_WRITE, 0, BLOCK);
	struct nvme_sqe sqe = write;

	sqe.nsid = 2;
	assert_int_equal(execute(io, sqe, BLOCK)->status, NVME_INVALID_NAMESPACE);
	sqe.nsid = UINT32_MAX;
	assert_int_equal(execute(io, sqe, BLOCK)->status, NVME_INVALID_NAMESPACE);
	sqe = write;
	sqe.flags = 1;
	assert_int_equal(execute(io, sqe, BLOCK)->status, NVME_INVALID_FIELD);
	sqe = write;
	sqe.sgl_offset = 8;
	assert_int_equal(execute(io, sqe, BLOCK)->status, NVME_INVALID_SGL_LENGTH);
	assert_int_equal(execute(io, write, BLOCK - 8)->status, NVME_INVALID_SGL_LENGTH);
	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, 2 * NVME_TRANSFER_MAX), 0)->status,
			 NVME_INVALID_SGL_LENGTH);
	assert_int_equal(execute(io, transfer(NVME_WRITE, SIZE / BLOCK, 2 * BLOCK), BLOCK)->status,
			 NVME_LBA_OUT_OF_RANGE);
	assert_int_equal(execute(io, (struct nvme_sqe){0x05, .nsid = 1}, 0)->status,
			 NVME_INVALID_OPCODE);
	assert_int_equal(execute(io, discard(0, 1, 0), 16)->status, NVME_SUCCESS);
	assert_int_equal(execute(io, discard(0, 1, 4), 8)->status, NVME_SUCCESS);
	assert_int_equal(memory.by_kind[CO_WRITE] + memory.by_kind[CO_TRIM], 0);

	assert_int_equal(execute(io, (struct nvme_sqe){NVME_FLUSH, .nsid = UINT32_MAX}, 0)->status,
			 0);
	assert_int_equal(execute(io, discard(0, 1, 4), 16)->status, NVME_SUCCESS);
	assert_int_equal(memory.by_kind[CO_TRIM], 1);
	sqe = transfer(NVME_WRITE_ZEROES, 0, 2 * NVME_TRANSFER_MAX);
	sqe.sgl_len = 0;
	for (unsigned i = 0; i <= NVME_QUEUE_DEPTH; i++) /* slots are used again */
		assert_int_equal(execute(io, sqe, 0)->status, NVME_SUCCESS);
}

static void a_command_waits_until_it_is_whole(void **state)
{
	uint8_t last;

	host_send(io, transfer(NVME_WRITE, 0, BLOCK), data, BLOCK);
	last = io->in[--io->in_tail];
	settle();
	assert_int_equal(host_receive(io)->status, HOST_NO_REPLY);
	host_feed(io, &last, 1);
	settle();
	assert_int_equal(host_receive(io)->status, NVME_SUCCESS);
}

/* The waiting write's data is still in the input. */
static void a_write_that_waits_for_a_buffer_keeps_its_data(void **state)
{
	uint32_t n = 0;

	for (; !io->is_stalled; n++) {
		data[0] = (uint8_t)n;
		host_send(io, transfer(NVME_WRITE, n * 32, sizeof(data)), data, sizeof(data));
		run_queues();
	}
	assert_int_equal(host_feed(io, data, sizeof(data)), 0);
	settle();
	for (uint32_t i = 0; i < n; i++) {
		assert_int_equal(host_receive(io)->status, NVME_SUCCESS);
		assert_int_equal(memory.data[i * sizeof(data)], i);
	}
}

static void a_read_waits_for_both_of_its_parts(void **state)
{
	const uint32_t first = CO_CHUNK / BLOCK - 1;
	const struct host_reply *r;

	execute(io, transfer(NVME_WRITE, first, 2 * BLOCK), 2 * BLOCK);
	host_send(io, transfer(NVME_READ, first, 2 * BLOCK), NULL, 0);
	for (int parts = 0; parts < 2; parts++) {
		run_queues();
		run_queues();
		assert_int_equal(memory_run(&memory, 1), 1);
	}
	settle();
	r = host_receive(io);
	assert_true(!r->status && r->len == 2 * BLOCK);
	assert_memory_equal(r->data, data, 2 * BLOCK);
}

static void a_host_that_does_not_read_gets_no_more_output(void **state)
{
	execute(admin,
		(struct nvme_sqe){NVME_SET_FEATURES, .dw10 = 0x0b, .dw11 = NVME_EVENT_NAMESPACE},
		0);
	execute(admin, (struct nvme_sqe){NVME_ASYNC_EVENT}, 0);
	host_send(io, transfer(NVME_WRITE, 0, BLOCK), NULL, 0);
	admin->out_tail = io->out_tail = NVME_BUFFER_BYTES - 1;
	blk.cfg.size += BLOCK;
	settle();
	admin->out_tail = io->out_tail = 0;
	settle();
	assert_int_equal(host_receive(io)->requested, BLOCK);
	assert_int_equal(host_receive(admin)->result >> 16, NVME_LOG_CHANGED_NAMESPACES);
}

static void a_read_that_fails_returns_no_data(void **state)
{
	memory.fail_to = SIZE;
	memory.fail_res = -EIO;
	assert_int_equal(execute(io, transfer(NVME_READ, 0, BLOCK), 0)->len, 0);
}

/* Gives the client a new pair of queues, without digests. */
static void reconnect(void)
{
	nvme_queue_fail(admin, NVME_DISCONNECTED);
	settle();
	host_attach(&subsystem, admin, "web", 1, KEEP_ALIVE_MS, 0);
	host_attach(&subsystem, io, "web", 1, HOST_IO_QUEUE, 0);
	settle();
}

static void data_must_match_its_r2t(void **state)
{
	const struct nvme_transfer wrong[] = {{.command = 1, .len = BLOCK},
					      {.offset = 8, .len = BLOCK},
					      {.len = 8},
					      {.len = 2 * BLOCK}};

	for (size_t i = 0; i < 4; i++) {
		struct nvme_transfer t = wrong[i];
		uint32_t len = i == 3 ? 2 * BLOCK : BLOCK;

		reconnect();
		assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), 0)->requested, BLOCK);
		t.pdu = (struct nvme_pdu){NVME_PDU_H2C_DATA, 0, sizeof(t), sizeof(t),
					  sizeof(t) + len};
		host_feed(io, &t, sizeof(t));
		host_feed(io, data, len);
		settle();
		assert_string_equal(io->fault, "it has sent data that was not requested");
	}
	assert_int_equal(memory.by_kind[CO_WRITE], 0);
	reconnect();
	host_send_data(admin, 0, data, 8);
	settle();
	assert_non_null(admin->fault);
}

static void writes_get_one_r2t_at_a_time_and_a_queue_is_bounded(void **state)
{
	assert_int_equal(execute(io, transfer(NVME_WRITE, 0, BLOCK), 0)->requested, BLOCK);
	for (unsigned i = 1; i < NVME_QUEUE_DEPTH; i++)
		assert_int_equal(execute(io, transfer(NVME_WRITE, i, BLOCK), 0)->requested, 0);
	assert_null(io->fault);
	execute(io, transfer(NVME_WRITE, 0, BLOCK), 0);
	assert_string_equal(io->fault, "it has sent more commands than its queue holds");
}

static void the_sgl_must_describe_the_capsule(void **state)
{
	for (unsigned i = 0; i < 2; i++) {
		struct {
			struct nvme_pdu pdu;
			struct nvme_sqe sqe;
		} c = {{NVME_PDU_COMMAND, 0, sizeof(c), sizeof(c), sizeof(c) + (i ? 8 : BLOCK)},
		       transfer(NVME_WRITE, 0, BLOCK)};

		reconnect();
		c.sqe.sgl_type = i ? NVME_SGL_IN_CAPSULE : NVME_SGL_TRANSPORT;
		host_feed(io, &c, sizeof(c));
		host_feed(io, data, c.pdu.len - sizeof(c));
		settle();
		assert_int_equal(host_receive(io)->status, NVME_INVALID_SGL_LENGTH);
	}
}

static void a_malformed_pdu_ends_the_path(void **state)
{
	static const struct {
		struct nvme_pdu pdu;
		const char *fault;
	} rows[] = {
		{{NVME_PDU_H2C_TERM, 0, 24, 0, 24}, "it has reported a protocol error"},
		{{NVME_PDU_R2T, 0, 24, 0, 24}, "it has sent an unknown PDU"},
		{{NVME_PDU_COMMAND, 0, 24, 0, 24}, "it has sent an unknown PDU"},
		{{NVME_PDU_COMMAND, 0, 72, 8, 80}, "it has sent a PDU with a wrong length"},
		{{NVME_PDU_COMMAND, 0, 72, 80, 80}, "it has sent a PDU with a wrong length"},
		{{NVME_PDU_COMMAND, 0, 72, 72, 73 + NVME_TRANSFER_MAX},
		 "it has sent a PDU with a wrong length"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		reconnect();
		host_feed(io, &rows[i].pdu, sizeof(rows[i].pdu));
		settle();
		assert_non_null(io->fault);
		assert_string_equal(io->fault, rows[i].fault);
	}
}

static void a_connection_begins_with_a_whole_icreq(void **state)
{
	const struct nvme_ic right = {{NVME_PDU_ICREQ, 0, sizeof(right), 0, sizeof(right)}};
	struct nvme_ic wrong[] = {right, right, right, right, right, right};
	struct nvme_queue *q = queues + 2;

	wrong[0].pdu.type = NVME_PDU_COMMAND;
	wrong[1].pdu.header_len--;
	wrong[2].pdu.len++;
	wrong[3].version = wrong[4].alignment = 1;
	for (size_t i = 0; i < 6; i++) {
		memset(q, 0, offsetof(struct nvme_queue, in));
		host_feed(q, &wrong[i], sizeof(right) - 1);
		assert_false(nvme_queue_take(q, &(struct nvme_input){0}) || q->is_initialized);
		host_feed(q, "", 1);
		assert_false(nvme_queue_take(q, &(struct nvme_input){0}));
		assert_true(q->is_initialized == (i == 5) && !q->fault == (i == 5));
	}
}

static const struct host_reply *get_property(uint32_t offset)
{
	return execute(admin,
		       (struct nvme_sqe){NVME_FABRICS, .nsid = NVME_PROPERTY_GET, .dw11 = offset},
		       0);
}

static void properties_and_features_follow_the_specification(void **state)
{
	struct nvme_sqe set = {NVME_FABRICS, .nsid = NVME_PROPERTY_SET, .dw11 = 0x14, .dw12 = 1};
	struct nvme_sqe keep_alive = {NVME_SET_FEATURES, .dw10 = 0x0f, .dw11 = KEEP_ALIVE_MS};

	assert_int_equal(get_property(0)->result & UINT16_MAX, NVME_QUEUE_DEPTH - 1);
	assert_int_equal(get_property(8)->result, NVME_VERSION);
	assert_int_equal(get_property(4)->status, NVME_INVALID_FIELD);
	assert_int_equal(execute(admin, set, 0)->status, NVME_SUCCESS);
	assert_int_equal(get_property(0x14)->result, 1);
	assert_int_equal(get_property(0x1c)->result, 1);
	set.dw11 = 0x20;
	assert_int_equal(execute(admin, set, 0)->status, NVME_INVALID_FIELD);
	set.nsid = NVME_CONNECT;
	assert_int_equal(execute(admin, set, 0)->status, NVME_INVALID_OPCODE);
	assert_int_equal(execute(admin, keep_alive, 0)->status, NVME_SUCCESS);
	keep_alive.dw11++;
	assert_int_equal(execute(admin, keep_alive, 0)->status, NVME_INVALID_FIELD);
	assert_int_equal(execute(admin, (struct nvme_sqe){NVME_ASYNC_EVENT}, 0)->status,
			 HOST_NO_REPLY);
	assert_int_equal(execute(admin, (struct nvme_sqe){NVME_ASYNC_EVENT}, 0)->status,
			 NVME_TOO_MANY_EVENT_REQUESTS);
}

static const struct host_reply *read_log(uint32_t page, uint32_t len, uint32_t offset)
{
	return execute(admin,
		       (struct nvme_sqe){NVME_GET_LOG_PAGE, .sgl_len = len,
					 .dw10 = page | (len / 4 - 1) << 16, .dw12 = offset},
		       0);
}

static void pages_have_the_requested_part(void **state)
{
	struct nvme_sqe identify = {NVME_IDENTIFY, .nsid = 1, .sgl_len = NVME_PAGE_BYTES};
	const struct host_reply *r = read_log(NVME_LOG_HEALTH, 512, 0);

	assert_true(nvme_get(r->data + 1, 2) == 273 && r->data[3] == 100);
	assert_int_equal(nvme_get(read_log(NVME_LOG_ANA, 4, 48)->data, 4), 1);
	assert_int_equal(nvme_get(read_log(NVME_LOG_ANA | 1 << 8, 4, 48)->data, 4), 0);
	assert_int_equal(nvme_get(read_log(NVME_LOG_ANA, 4, 56)->data, 4), 0);
	nvme_log_add(&(struct nvme_log){.len = 4, .data = data}, 8, "later", 5);
	assert_int_equal(data[8], 9);
	assert_int_equal(read_log(NVME_LOG_ANA, 2 * NVME_TRANSFER_MAX, 0)->status,
			 NVME_INVALID_SGL_LENGTH);
	r = read_log(0x7f, 4, 0);
	assert_true(r->status == NVME_INVALID_LOG_PAGE && !r->len);
	assert_int_equal(read_log(NVME_LOG_ERRORS, 128, 0)->data[4],
			 0); /* it has the number of an Identify */
	r = execute(admin, identify, 0);
	assert_int_equal(r->data[33] & 7, 0); /* parts of a block keep their data after a discard */
	assert_int_equal(r->data[260], 0);    /* the controller's page has a 3 there */
	identify.sgl_len = 8;
	assert_int_equal(execute(admin, identify, 0)->status, NVME_INVALID_SGL_LENGTH);
}

static void only_canonical_names_are_parsed(void **state)
{
	static const char *const wrong[] = {":g0",
					    ":g01",
					    ":g",
					    ":m",
					    ":m1",
					    ":m1-",
					    ":m1-x",
					    ":m1-a:g2",
					    ":m1234567890-a",
					    ":m1-123456789",
					    "0",
					    ":g99999999999999999999"};
	char nqn[NVME_NQN_BYTES];
	struct nvme_name name;

	assert_true(nvme_name_parse(NVME_UUID_NQN HOST_UUID ":g12:m3-0f", &name));
	assert_true(name.generation == 12 && !strcmp(name.machine, "3-0f") &&
		    !strcmp(name.uuid, HOST_UUID));
	assert_true(nvme_name_parse(NVME_UUID_NQN HOST_UUID, &name) && !name.generation &&
		    !*name.machine);
	assert_false(nvme_name_parse(NVME_DISCOVERY_NQN, &name) || nvme_name_parse("", &name));
	for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
		snprintf(nqn, sizeof(nqn), NVME_UUID_NQN HOST_UUID "%s", wrong[i]);
		assert_false(nvme_name_parse(nqn, &name));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(addresses_have_64_bits),
		TEST(invalid_commands_change_nothing),
		TEST(a_command_waits_until_it_is_whole),
		TEST(a_write_that_waits_for_a_buffer_keeps_its_data),
		TEST(a_read_waits_for_both_of_its_parts),
		TEST(a_host_that_does_not_read_gets_no_more_output),
		TEST(a_read_that_fails_returns_no_data),
		TEST(data_must_match_its_r2t),
		TEST(writes_get_one_r2t_at_a_time_and_a_queue_is_bounded),
		TEST(the_sgl_must_describe_the_capsule),
		TEST(a_malformed_pdu_ends_the_path),
		TEST(a_connection_begins_with_a_whole_icreq),
		TEST(properties_and_features_follow_the_specification),
		TEST(pages_have_the_requested_part),
		TEST(only_canonical_names_are_parsed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
