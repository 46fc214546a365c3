/* SPDX-License-Identifier: BSD-2-Clause */
/* The vhost-user device between a guest in this process and a volume in memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "base/error.h"
#include "base/time.h"
#include "serve/frontend/vhost/guest.h"

#define AT	     4096u /* of the data in the guest's memory */
#define LEN	     4096u
#define DATA	     (guest.files[FILE_LOW].data + AT)
#define QUEUE_RECORD (((struct vhost_area *)guest.files[FILE_AREA].data)->queue)

static int set_up(void **state)
{
	guest_reset();
	memset(guest.memory.data, 0, VOLUME_BYTES);
	guest_connect(true);
	return 0;
}

static int tear_down(void **state)
{
	guest_disconnect();
	return 0;
}

static uint8_t execute(uint32_t type, uint64_t sector, uint32_t at, uint32_t len)
{
	uint16_t used = guest.ring->used.idx;

	guest_submit(0, type, sector, at, len);
	guest_settle();
	assert_int_equal(guest.ring->used.idx, used + 1);
	return guest.ring->status[0];
}

static uint8_t execute_range(uint32_t type, uint64_t sector, uint32_t sectors, uint32_t flags)
{
	struct virtio_blk_discard_write_zeroes range = {sector, sectors, flags};

	memcpy(DATA, &range, sizeof(range));
	return execute(type, 0, AT, sizeof(range));
}

static void data_moves_across_regions(void **state)
{
	memset(guest.files[FILE_LOW].data + REGION_BYTES - 512, 1, 512);
	memset(guest.files[FILE_HIGH].data, 2, 512);
	assert_int_equal(execute(VIRTIO_BLK_T_OUT, 7, REGION_BYTES - 512, 1024), VIRTIO_BLK_S_OK);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 7, AT, 1024), VIRTIO_BLK_S_OK);
	assert_true(DATA[511] == 1 && DATA[512] == 2 && guest.memory.data[4096] == 2);
	assert_int_equal(guest.ring->used.ring[1].len, 1025);
	assert_int_equal(guest.ring->used.avail_event, 2);
}

static void discard_zeroes_and_serial_work(void **state)
{
	memset(guest.memory.data, 9, 16384);
	assert_int_equal(execute_range(VIRTIO_BLK_T_DISCARD, 0, 8, 0), VIRTIO_BLK_S_OK);
	assert_int_equal(execute_range(VIRTIO_BLK_T_WRITE_ZEROES, 16, 1, 0), VIRTIO_BLK_S_OK);
	assert_true(!guest.memory.data[0] && guest.memory.data[4096] && !guest.memory.data[8192] &&
		    guest.memory.data[8704]);
	assert_int_equal(execute(VIRTIO_BLK_T_GET_ID, 0, AT, 20), VIRTIO_BLK_S_OK);
	assert_memory_equal(DATA, guest.export.serial, 20);
}

static void invalid_requests_fail_alone(void **state)
{
	assert_int_equal(execute(VIRTIO_BLK_T_IN, VOLUME_BYTES / 2 / 512, AT, 512),
			 VIRTIO_BLK_S_IOERR);
	assert_int_equal(execute(VIRTIO_BLK_T_OUT, 1ull << 55, AT, 512), VIRTIO_BLK_S_IOERR);
	assert_int_equal(execute(VIRTIO_BLK_T_OUT, 0, AT, 100), VIRTIO_BLK_S_IOERR);
	assert_int_equal(execute(99, 0, AT, 512), VIRTIO_BLK_S_UNSUPP);
	assert_int_equal(execute_range(VIRTIO_BLK_T_DISCARD, 0, 8, 1), VIRTIO_BLK_S_UNSUPP);
	guest.blk.cfg.read_only = true;
	assert_int_equal(execute(VIRTIO_BLK_T_OUT, 0, AT, 512), VIRTIO_BLK_S_IOERR);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 0, AT, 512), VIRTIO_BLK_S_OK);
}

static void the_volume_never_uses_guest_memory(void **state)
{
	memset(DATA, 1, LEN);
	guest_submit(0, VIRTIO_BLK_T_OUT, 0, AT, LEN);
	guest_submit(3, VIRTIO_BLK_T_IN, 8, AT + LEN, LEN);
	vhost_device_run(&guest.device);
	memset(DATA, 2, LEN);
	assert_ptr_not_equal(guest.memory.queue[1]->buf, DATA + LEN);
	guest_settle();
	assert_int_equal(guest.memory.data[LEN - 1], 1);
}

static void expect_stopped(const char *why)
{
	unsigned errors = guest.files[FILE_ERROR].signals;

	guest_settle();
	assert_non_null(strstr(vhost_device_problem(&guest.device) ?: "", why));
	assert_int_equal(guest.files[FILE_ERROR].signals, errors + 1);
	guest_send(VHOST_GET_VRING_BASE, &(union vhost_payload){0}, -1);
	guest_settle();
	memset(guest.ring, 0, sizeof(*guest.ring));
	guest_send(VHOST_SET_VRING_KICK, &(union vhost_payload){0}, FILE_KICK);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 0, AT, LEN), VIRTIO_BLK_S_OK);
	guest_submit(0, VIRTIO_BLK_T_OUT, 0, AT, LEN);
}

static void a_bad_ring_stops_the_device_until_it_is_reset(void **state)
{
	struct guest_ring *r = guest.ring;

	guest_submit(0, VIRTIO_BLK_T_OUT, 0, AT, LEN);
	r->desc[2].addr = 0;
	expect_stopped("outside");
	r->desc[1].next = 0;
	expect_stopped("loop");
	r->desc[1].next = RING_SIZE;
	expect_stopped("beyond its table");
	r->desc[1].flags = 0;
	expect_stopped("no status");
	r->desc[0] = (struct vring_desc){GUEST_BASE, 16, VRING_DESC_F_INDIRECT};
	expect_stopped("nested");
	r->avail.idx += RING_SIZE;
	expect_stopped("available index");
	guest_submit(0, VIRTIO_BLK_T_OUT, 0, AT, LEN);
	expect_stopped("submitted again");
}

static void expect_failed(void)
{
	guest_settle();
	assert_int_equal(guest.ring->status[0], VIRTIO_BLK_S_IOERR);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 0, AT + LEN, LEN), VIRTIO_BLK_S_OK);
	assert_int_equal(DATA[LEN], 0);
	guest_submit(0, VIRTIO_BLK_T_OUT, 0, AT, LEN);
}

static void a_malformed_request_with_a_status_byte_fails_alone(void **state)
{
	memset(DATA, 1, REGION_BYTES - AT);
	guest_submit(0, VIRTIO_BLK_T_OUT, 0, AT, 2 * REGION_BYTES);
	expect_failed();
	guest.ring->desc[0].flags |= VRING_DESC_F_WRITE;
	expect_failed();
	guest.ring->desc[0].len = guest.ring->desc[1].len = 4;
	expect_failed();
	assert_non_null(strstr(guest.device.request_error, "outside"));
}

static void submit_writes(void)
{
	for (uint16_t i = 0; i < 3; i++) {
		memset(DATA + (size_t)i * LEN, i + 1, LEN);
		guest_submit(6 - 3 * i, VIRTIO_BLK_T_OUT, i == 1 ? 8 : 0, AT + i * LEN, LEN);
	}
	vhost_device_run(&guest.device);
}

static void the_next_export_repeats_what_was_in_flight_in_order(void **state)
{
	struct co_req *first;

	submit_writes();
	first = guest.memory.queue[0];
	guest.memory.queue[0] = guest.memory.queue[1];
	guest.memory.queue[1] = first;
	memory_run(&guest.memory, 1);
	/* killed after the used index has moved, and before the record has followed */
	QUEUE_RECORD->order[3] = 2;
	QUEUE_RECORD->used_index = 0;
	guest_disconnect();
	memset(guest.memory.data, 0, LEN);
	guest_submit(9, VIRTIO_BLK_T_IN, 0, AT + 3 * LEN, LEN);
	guest_connect(true);
	guest_settle();
	assert_int_equal(guest.ring->used.idx, 4);
	for (unsigned i = 0; i < 4; i++)
		assert_int_equal(guest.ring->used.ring[i].id, ((const unsigned[]){3, 6, 0, 9})[i]);
	assert_int_equal(DATA[(size_t)3 * LEN], 3);
}

static void reset_device(void)
{
	guest_send(VHOST_GET_VRING_BASE, &(union vhost_payload){0}, -1);
	memset(guest.files[FILE_AREA].data, 0, guest.files[FILE_AREA].size);
	guest_send(VHOST_SET_INFLIGHT_FD,
		   &(union vhost_payload){.area.size = guest.files[FILE_AREA].size}, FILE_AREA);
}

static void stand_by(void)
{
	guest.blk.history.is_known = false;
	blk_hold(&guest.blk);
}

static void take_volume(void)
{
	guest.blk.history.is_known = true;
	(void)blk_judge_writers(&guest.blk, NULL);
	blk_resume(&guest.blk);
}

static void restart_after_foreign_write(bool standby)
{
	submit_writes();
	guest_disconnect();
	memset(guest.memory.data, 7, LEN);
	guest.writer_version = guest.foreign_version = 1;
	if (standby)
		stand_by();
	guest_connect(true);
	guest_settle();
	take_volume();
	blk_run(&guest.blk);
	guest_settle();
	assert_int_equal(guest.ring->status[6], VIRTIO_BLK_S_IOERR);
	assert_non_null(vhost_device_problem(&guest.device));
	reset_device();
	guest_disconnect();
	guest_connect(true);
	assert_int_equal(execute(VIRTIO_BLK_T_OUT, 0, AT, LEN), VIRTIO_BLK_S_IOERR);
	assert_int_equal(guest.memory.data[0], 7);
}

static void an_old_writer_stays_out_after_a_restart(void **state)
{
	restart_after_foreign_write(false);
}

static void an_old_writer_stays_out_of_a_restarted_standby(void **state)
{
	restart_after_foreign_write(true);
}

static void a_reset_on_a_standby_keeps_the_record_of_a_writer(void **state)
{
	for (unsigned foreign = 0; foreign < 2; foreign++) {
		assert_int_equal(execute(VIRTIO_BLK_T_OUT, 0, AT, LEN), VIRTIO_BLK_S_OK);
		guest_disconnect();
		stand_by();
		guest_connect(true);
		reset_device();
		guest_disconnect();
		guest.foreign_version = foreign;
		take_volume();
		guest_connect(true);
		assert_int_equal(execute(VIRTIO_BLK_T_OUT, 0, AT, LEN),
				 foreign ? VIRTIO_BLK_S_IOERR : VIRTIO_BLK_S_OK);
	}
}

static void a_restarted_standby_can_fail_an_old_writer_at_once(void **state)
{
	submit_writes();
	guest_disconnect();
	stand_by();
	guest_connect(true);
	guest_settle();
	assert_true(blk_waiters(&guest.blk).writer);
	assert_int_equal(blk_fence_writers(&guest.blk), 1);
	blk_run(&guest.blk);
	guest_settle();
	assert_int_equal(guest.ring->status[6], VIRTIO_BLK_S_IOERR);
	blk_resume(&guest.blk);
}

static void a_ring_stops_only_after_its_requests(void **state)
{
	unsigned replies = guest.replies;

	submit_writes();
	guest_send(VHOST_GET_VRING_BASE, &(union vhost_payload){0}, -1);
	guest_submit(9, VIRTIO_BLK_T_IN, 0, AT, LEN);
	assert_int_equal(guest.replies, replies);
	guest_settle();
	assert_int_equal(guest.reply.state.num, 3);
	assert_int_equal(guest.ring->used.idx, 3);
}

static void migration_sees_buffers_status_and_used_ring(void **state)
{
	const uint8_t *log = guest.files[FILE_LOG].data + GUEST_BASE / 4096 / 8;

	guest_submit(0, VIRTIO_BLK_T_IN, 0, 2 * 4096 + 512, LEN);
	vhost_device_run(&guest.device);
	guest_send(VHOST_SET_LOG_BASE, &(union vhost_payload){.area.size = LOG_BYTES}, FILE_LOG);
	guest_send(VHOST_SET_FEATURES, &(union vhost_payload){1ull << VHOST_F_LOG_ALL}, -1);
	guest_settle();
	assert_int_equal(*log, 0x0d);
	memset(guest.files[FILE_LOG].data, 0, LOG_BYTES);
	guest_set_ring_address(VHOST_RING_LOGS);
	guest_submit(0, VIRTIO_BLK_T_OUT, 0, AT, LEN);
	guest.ring->desc[2].addr = GUEST_BASE + 7 * 4096;
	guest_settle();
	assert_int_equal(*log, 0x81);
}

static void start_logging(void)
{
	guest_send(VHOST_SET_FEATURES, &(union vhost_payload){1ull << VHOST_F_LOG_ALL}, -1);
	guest_send(VHOST_SET_LOG_BASE, &(union vhost_payload){.area.size = LOG_BYTES}, FILE_LOG);
}

static void requests_wait_for_the_dirty_log(void **state)
{
	guest_send(VHOST_SET_FEATURES, &(union vhost_payload){1ull << VHOST_F_LOG_ALL}, -1);
	guest_submit(0, VIRTIO_BLK_T_IN, 0, 2 * 4096, LEN);
	guest_settle();
	start_logging();
	guest_settle();
	assert_int_equal(guest.ring->used.idx, 1);
	assert_int_equal(guest.files[FILE_LOG].data[GUEST_BASE / 4096 / 8], 0x05);
}

/* The second and third request finish; the first stays in flight. */
static void finish_out_of_order(void)
{
	start_logging();
	guest_submit(0, VIRTIO_BLK_T_IN, 0, AT, LEN);
	vhost_device_run(&guest.device);
	guest_submit(3, VIRTIO_BLK_T_GET_ID, 0, AT + LEN, 20);
	guest_submit(6, 99, 0, AT + 2 * LEN, 512);
	vhost_device_run(&guest.device);
	assert_int_equal(guest.ring->used.idx, 0);
}

static void requests_complete_in_order_during_a_migration(void **state)
{
	finish_out_of_order();
	guest_settle();
	assert_int_equal(guest.ring->used.idx, 3);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(guest.ring->used.ring[i].id, 3 * i);
}

static void a_stopping_export_leaves_no_gap_during_a_migration(void **state)
{
	finish_out_of_order();
	guest.memory.fail_to = LEN;
	guest.memory.fail_res = -XBD_ECLOSED;
	guest_settle();
	guest.memory.fail_to = 0;
	assert_int_equal(guest.ring->used.idx, 0);
	assert_true(vhost_device_drain(&guest.device));
}

static void the_target_repeats_what_a_dead_source_left(void **state)
{
	finish_out_of_order();
	guest_disconnect();
	memset(QUEUE_RECORD, 0, sizeof(*QUEUE_RECORD));
	guest_connect(true);
	guest_settle();
	assert_int_equal(guest.ring->used.idx, 3);
	assert_int_equal(guest.ring->status[0], VIRTIO_BLK_S_OK);
}

static void the_guest_sees_the_sector_size_of_the_volume(void **state)
{
	static const uint32_t sizes[] = {4096, 512, 0};
	struct virtio_blk_config config;

	for (unsigned i = 0; i < 3; i++) {
		guest.blk.cfg.sector_size = sizes[i];
		guest_send(VHOST_GET_CONFIG, &(union vhost_payload){.config.size = 60}, -1);
		memcpy(&config, guest.reply.config.data, sizeof(config));
		assert_int_equal(config.blk_size, sizes[i] ?: 512);
		assert_int_equal(config.blk_size << config.physical_block_exp, 4096);
		assert_int_equal(config.blk_size * config.min_io_size, 4096);
		assert_int_equal(config.capacity * 512, guest.blk.cfg.size);
	}
}

static void growth_is_announced_once(void **state)
{
	guest.blk.cfg.size = VOLUME_BYTES;
	assert_true(vhost_device_has_work(&guest.device));
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 0, AT, LEN), VIRTIO_BLK_S_OK);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, VOLUME_BYTES / 512 - 8, AT, LEN),
			 VIRTIO_BLK_S_OK);
	assert_int_equal(guest.files[FILE_BACKEND].signals, 1);
}

static void requests_wait_while_a_region_is_replaced(void **state)
{
	const union vhost_payload high = {
		.memory.region = {
			{GUEST_BASE + REGION_BYTES, REGION_BYTES, USER_BASE + REGION_BYTES}}};

	guest_send(VHOST_REM_MEM_REG, &high, -1);
	guest_submit(0, VIRTIO_BLK_T_IN, 0, REGION_BYTES, LEN);
	guest_send(VHOST_ADD_MEM_REG, &(union vhost_payload){.memory.region = {{.size = 1}}},
		   FILE_LOG);
	guest_settle();
	guest_send(VHOST_ADD_MEM_REG, &high, FILE_HIGH);
	guest_settle();
	assert_int_equal(guest.ring->status[0], VIRTIO_BLK_S_OK);

	guest_send(VHOST_REM_MEM_REG, &high, -1);
	guest_submit(0, VIRTIO_BLK_T_IN, 0, REGION_BYTES, LEN);
	guest.memory.now_ns += 2 * NS_S;
	guest_settle();
	assert_int_equal(guest.ring->status[0], VIRTIO_BLK_S_IOERR);
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, set_up, tear_down)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(data_moves_across_regions),
		TEST(discard_zeroes_and_serial_work),
		TEST(invalid_requests_fail_alone),
		TEST(the_volume_never_uses_guest_memory),
		TEST(a_bad_ring_stops_the_device_until_it_is_reset),
		TEST(a_malformed_request_with_a_status_byte_fails_alone),
		TEST(the_next_export_repeats_what_was_in_flight_in_order),
		TEST(an_old_writer_stays_out_after_a_restart),
		TEST(an_old_writer_stays_out_of_a_restarted_standby),
		TEST(a_restarted_standby_can_fail_an_old_writer_at_once),
		TEST(a_reset_on_a_standby_keeps_the_record_of_a_writer),
		TEST(a_ring_stops_only_after_its_requests),
		TEST(migration_sees_buffers_status_and_used_ring),
		TEST(requests_wait_for_the_dirty_log),
		TEST(requests_complete_in_order_during_a_migration),
		TEST(a_stopping_export_leaves_no_gap_during_a_migration),
		TEST(the_target_repeats_what_a_dead_source_left),
		TEST(the_guest_sees_the_sector_size_of_the_volume),
		TEST(growth_is_announced_once),
		TEST(requests_wait_while_a_region_is_replaced),
	};

	guest_init();
	return cmocka_run_group_tests_name("vhost-device", tests, NULL, NULL);
}
