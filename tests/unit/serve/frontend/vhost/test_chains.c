/* SPDX-License-Identifier: BSD-2-Clause */
/* Descriptor chains that are longer than the device advertises. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "serve/frontend/vhost/guest.h"

#define LEN	     8192u
#define BASE	     0x10000u /* of `ram` in the guest */
#define ADDR(member) (BASE + offsetof(struct ram, member))
#define SPLIT	     (offsetof(struct ram, table) + 100) /* two regions meet inside a descriptor */

static struct ram {
	uint8_t data[LEN], status;
	struct virtio_blk_outhdr header;
	_Alignas(16) struct vring_desc desc[VHOST_RING_SIZE_MAX], table[5000];
	struct {
		uint16_t flags, idx, ring[VHOST_RING_SIZE_MAX], event;
	} avail;
	struct {
		uint16_t flags, idx;
		struct vring_used_elem ring[VHOST_RING_SIZE_MAX];
		uint16_t event;
	} used;
} ram;

static void connect_ring(uint32_t size)
{
	const struct vhost_wire_region regions[] = {
		{BASE, SPLIT, BASE, 0}, {BASE + SPLIT, sizeof(ram) - SPLIT, BASE + SPLIT, SPLIT}};

	guest_connect(false);
	guest_send(VHOST_SET_INFLIGHT_FD,
		   &(union vhost_payload){.area = {guest.files[FILE_AREA].size, 0, 1}}, FILE_AREA);
	for (unsigned i = 0; i < 2; i++)
		guest_send(VHOST_ADD_MEM_REG, &(union vhost_payload){.memory.region = {regions[i]}},
			   FILE_BACKEND);
	guest_send(VHOST_SET_VRING_NUM, &(union vhost_payload){.state = {0, size}}, -1);
	guest_send(VHOST_SET_VRING_ADDR,
		   &(union vhost_payload){.addr = {0, 0, ADDR(desc), ADDR(used), ADDR(avail)}}, -1);
	guest_send(VHOST_SET_VRING_KICK, &(union vhost_payload){0}, FILE_KICK);
}

static int tear_down(void **state)
{
	guest_disconnect();
	guest_reset();
	return 0;
}

/* The header takes two descriptors. The status of a read shares the last one with data. */
static void submit(uint16_t head, uint32_t type, uint16_t count, bool indirect)
{
	const uint16_t flags = type == VIRTIO_BLK_T_IN ? VRING_DESC_F_WRITE : 0;
	struct vring_desc *t = indirect ? ram.table : ram.desc;
	uint32_t at = 0, end = flags ? LEN - 7 : LEN;

	ram.header.type = type;
	ram.status = UINT8_MAX;
	t[0] = (struct vring_desc){ADDR(header), 3, VRING_DESC_F_NEXT, 1};
	t[1] = (struct vring_desc){ADDR(header) + 3, 13, VRING_DESC_F_NEXT, 2};
	for (uint16_t i = 2; i < count - 1; at += t[i++].len)
		t[i] = (struct vring_desc){BASE + at, (end - at) / (count - 1u - i),
					   flags | VRING_DESC_F_NEXT, i + 1};
	t[count - 1] = (struct vring_desc){BASE + at, LEN + 1 - at, VRING_DESC_F_WRITE};
	if (indirect)
		ram.desc[head] =
			(struct vring_desc){ADDR(table), count * sizeof(*t), VRING_DESC_F_INDIRECT};
	ram.avail.ring[ram.avail.idx++ % guest.device.ring[0].size] = head;
}

static uint8_t execute(uint32_t type, uint16_t count, bool indirect)
{
	submit(0, type, count, indirect);
	guest_settle();
	assert_int_equal(ram.used.idx, ram.avail.idx);
	return ram.status;
}

static void write_and_read_all_lengths(bool indirect)
{
	for (uint16_t count = 4; count <= VHOST_RING_SIZE_MAX; count++) {
		for (unsigned i = 0; i < LEN; i++)
			ram.data[i] = (i + count) % 251;
		assert_int_equal(execute(VIRTIO_BLK_T_OUT, count, indirect), VIRTIO_BLK_S_OK);
		assert_memory_equal(guest.memory.data, ram.data, LEN);
		memset(ram.data, 0, LEN);
		assert_int_equal(execute(VIRTIO_BLK_T_IN, count, indirect), VIRTIO_BLK_S_OK);
		assert_memory_equal(guest.memory.data, ram.data, LEN);
	}
}

static void a_direct_chain_may_fill_the_queue(void **state)
{
	connect_ring(VHOST_RING_SIZE_MAX);
	write_and_read_all_lengths(false);
}

static void an_indirect_chain_may_be_longer_than_the_queue(void **state)
{
	connect_ring(4);
	write_and_read_all_lengths(true);
}

static void a_chain_beyond_the_limit_fails_alone(void **state)
{
	connect_ring(4);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 5000, true), VIRTIO_BLK_S_IOERR);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 2049, true), VIRTIO_BLK_S_IOERR);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 2048, true), VIRTIO_BLK_S_OK);
}

static void a_queue_of_long_chains_survives_a_restart(void **state)
{
	connect_ring(64);
	for (uint16_t head = 0; head < 64; head++)
		submit(head, VIRTIO_BLK_T_IN, 515, true);
	vhost_device_run(&guest.device); /* one run reads only so many descriptors */
	assert_in_range(guest.device.ring[0].in_flight, 1, VHOST_LONG_LISTS - 1);
	for (unsigned i = 0; i < 2; i++) {
		assert_true(vhost_device_has_work(&guest.device));
		vhost_device_run(&guest.device);
	}
	assert_int_equal(guest.device.ring[0].in_flight, VHOST_LONG_LISTS);
	assert_false(vhost_device_has_work(&guest.device));
	guest_disconnect();
	connect_ring(64);
	guest_settle();
	assert_int_equal(ram.used.idx, 64);
	for (unsigned i = 0; i < 64; i++)
		assert_true(ram.used.ring[i].id == i && ram.used.ring[i].len == LEN + 1);
}

static void migration_sees_all_buffers_of_a_long_chain(void **state)
{
	connect_ring(4);
	guest_send(VHOST_SET_LOG_BASE, &(union vhost_payload){.area.size = LOG_BYTES}, FILE_LOG);
	guest_send(VHOST_SET_FEATURES, &(union vhost_payload){1ull << VHOST_F_LOG_ALL}, -1);
	assert_int_equal(execute(VIRTIO_BLK_T_IN, 200, true), VIRTIO_BLK_S_OK);
	assert_int_equal(guest.files[FILE_LOG].data[BASE / 4096 / 8], 0x07);
}

#define TEST(fn) cmocka_unit_test_teardown(fn, tear_down)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_direct_chain_may_fill_the_queue),
		TEST(an_indirect_chain_may_be_longer_than_the_queue),
		TEST(a_chain_beyond_the_limit_fails_alone),
		TEST(a_queue_of_long_chains_survives_a_restart),
		TEST(migration_sees_all_buffers_of_a_long_chain),
	};

	guest_init();
	guest.files[FILE_BACKEND].data = (uint8_t *)&ram; /* these tests have no other use for it */
	guest.files[FILE_BACKEND].size = sizeof(ram);
	guest_reset();
	return cmocka_run_group_tests_name("vhost-chains", tests, NULL, NULL);
}
