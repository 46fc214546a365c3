/* SPDX-License-Identifier: BSD-2-Clause */
/* The message sequences of real clients, with the checks that they apply to replies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "serve/frontend/vhost/guest.h"

#define BIT(n)	     (1ull << (n))
#define PAYLOAD(...) (&(union vhost_payload){__VA_ARGS__})
#define FEATURES                                                                                   \
	(BIT(VIRTIO_F_VERSION_1) | BIT(VIRTIO_RING_F_EVENT_IDX) | BIT(VHOST_F_PROTOCOL_FEATURES))
#define CLOUD_HYPERVISOR                                                                           \
	(BIT(VHOST_PROTOCOL_CONFIG) | BIT(VHOST_PROTOCOL_MQ) | BIT(VHOST_PROTOCOL_MEM_SLOTS) |     \
	 BIT(VHOST_PROTOCOL_REPLY_ACK) | BIT(VHOST_PROTOCOL_INFLIGHT_SHMFD) |                      \
	 BIT(VHOST_PROTOCOL_LOG_SHMFD))
#define AT  4096u
#define LEN 4096u

static uint32_t flags;
static union vhost_payload inflight;

/* rust-vmm reads as many bytes as it expects, whatever the header says. reply_size 0 = no reply. */
static uint64_t call(uint32_t type, const union vhost_payload *p, uint32_t size, int fd,
		     uint32_t reply_size)
{
	const struct vhost_header expected = {type, VHOST_VERSION | VHOST_REPLY, reply_size};

	guest.replies = 0;
	guest.device.message =
		(struct vhost_message){{type, VHOST_VERSION | flags, size}, *p, {fd}, fd >= 0};
	if (fd >= 0)
		guest.files[fd].opened++;
	vhost_device_receive(&guest.device);
	vhost_device_run(&guest.device);
	if (guest.device.has_message)
		guest_settle();
	assert_null(guest.device.error);
	assert_int_equal(guest.replies, reply_size != 0);
	if (!reply_size)
		return 0;
	assert_memory_equal(&guest.reply_header, &expected, sizeof(expected));
	assert_int_equal(guest.reply_fd >= 0, type == VHOST_GET_INFLIGHT_FD);
	return guest.reply.u64;
}

static uint64_t get(uint32_t type)
{
	return call(type, PAYLOAD(0), 0, -1, 8);
}

static void set(uint32_t type, const union vhost_payload *p, uint32_t size, int fd)
{
	assert_int_equal(call(type, p, size, fd, flags ? 8 : 0), 0);
}

static void negotiate(uint64_t protocol, bool is_first)
{
	flags = 0;
	guest_connect(false);
	set(VHOST_SET_OWNER, PAYLOAD(0), 0, -1);
	assert_int_equal(get(VHOST_GET_FEATURES) & FEATURES, FEATURES);
	if (is_first)
		assert_int_equal(get(VHOST_GET_PROTOCOL_FEATURES) & protocol, protocol);
	set(VHOST_SET_PROTOCOL_FEATURES, PAYLOAD(protocol), 8, -1);
	flags = protocol & BIT(VHOST_PROTOCOL_REPLY_ACK) ? VHOST_NEED_REPLY : 0;
}

static void expect_capacity(uint32_t offset)
{
	const union vhost_payload request = {.config = {offset, 60, 1}};
	const uint64_t sectors = guest.blk.cfg.size / 512;

	call(VHOST_GET_CONFIG, &request, 72, -1, 72);
	assert_memory_equal(&guest.reply, &request, 12);
	assert_memory_equal(guest.reply.config.data, &sectors, sizeof(sectors));
}

static void share_memory(uint32_t type)
{
	set(type, PAYLOAD(.memory = {1, 0, {{GUEST_BASE, REGION_BYTES, USER_BASE}}}), 40, FILE_LOW);
}

static void start_ring(uint16_t base)
{
	guest_set_ring_address(0);
	set(VHOST_SET_VRING_BASE, PAYLOAD(.state = {0, base}), 8, -1);
	set(VHOST_SET_VRING_CALL, PAYLOAD(0), 8, FILE_CALL);
	set(VHOST_SET_VRING_KICK, PAYLOAD(0), 8, FILE_KICK);
	set(VHOST_SET_VRING_ENABLE, PAYLOAD(.state = {0, 1}), 8, -1);
}

/* These clients pass the available index as the base, even if requests before it are unserved. */
static void activate(bool has_inflight)
{
	set(VHOST_SET_FEATURES, PAYLOAD(FEATURES), 8, -1);
	share_memory(VHOST_SET_MEM_TABLE);
	set(VHOST_SET_VRING_NUM, PAYLOAD(.state = {0, RING_SIZE}), 8, -1);
	if (has_inflight && !inflight.area.size) {
		memset(guest.files[FILE_AREA].data, 0, guest.files[FILE_AREA].size);
		call(VHOST_GET_INFLIGHT_FD, PAYLOAD(.area = {0, 0, 1, RING_SIZE}), 24, -1, 24);
		inflight = guest.reply;
		assert_true(inflight.area.size && inflight.area.queues && inflight.area.queue_size);
	}
	if (has_inflight)
		set(VHOST_SET_INFLIGHT_FD, &inflight, 24, FILE_AREA);
	start_ring(guest.ring->avail.idx);
}

static void start_read(uint16_t head)
{
	guest_submit(head, VIRTIO_BLK_T_IN, 0, AT, LEN);
	vhost_device_run(&guest.device);
}

static void expect_served(unsigned requests)
{
	guest_settle();
	assert_int_equal(guest.ring->used.idx, requests);
	for (unsigned i = 0; i < requests; i++)
		assert_int_equal(guest.ring->status[(size_t)3 * i], VIRTIO_BLK_S_OK);
}

static void boot_cloud_hypervisor(uint32_t config_offset)
{
	inflight.area.size = 0;
	negotiate(CLOUD_HYPERVISOR, true);
	assert_in_range(get(VHOST_GET_QUEUE_NUM), 1, 0x8000);
	expect_capacity(config_offset);
	activate(true);
	start_read(0);
}

static void cloud_hypervisor_50_boots(void **state)
{
	boot_cloud_hypervisor(0x100);
	set(VHOST_SET_CONFIG, PAYLOAD(.config = {32, 1, 1}), 13, -1);
	expect_served(1);
	/* With either feature it would try to migrate, and reject the reply to SET_LOG_BASE. */
	assert_false(get(VHOST_GET_FEATURES) &
		     (BIT(VIRTIO_BLK_F_SIZE_MAX) | BIT(VIRTIO_BLK_F_GEOMETRY)));
}

static void cloud_hypervisor_reconnects(void **state)
{
	boot_cloud_hypervisor(0);
	guest_disconnect();
	guest_submit(3, VIRTIO_BLK_T_OUT, 0, AT, LEN);
	negotiate(CLOUD_HYPERVISOR, false);
	activate(true);
	assert_int_equal(guest.ring->used.idx, 0); /* no reply has waited for the volume */
	expect_served(2);
}

static void cloud_hypervisor_pauses_with_no_request_in_flight(void **state)
{
	boot_cloud_hypervisor(0);
	set(VHOST_SET_VRING_ENABLE, PAYLOAD(0), 8, -1);
	assert_int_equal(guest.ring->used.idx, 1);
	start_read(3);
	expect_served(1);
	set(VHOST_SET_VRING_ENABLE, PAYLOAD(.state = {0, 1}), 8, -1);
	expect_served(2);
}

static void replace_log(int fd)
{
	assert_int_equal(call(VHOST_SET_LOG_BASE, PAYLOAD(LOG_BYTES), 16, fd, 16), LOG_BYTES);
}

static void cloud_hypervisor_52_migrates(void **state)
{
	boot_cloud_hypervisor(0);
	replace_log(FILE_HIGH);
	set(VHOST_SET_FEATURES, PAYLOAD(FEATURES | BIT(VHOST_F_LOG_ALL)), 8, -1);
	guest_set_ring_address(VHOST_RING_LOGS);
	expect_served(1);
	start_read(3);
	replace_log(FILE_LOG);
	set(VHOST_SET_VRING_ENABLE, PAYLOAD(0), 8, -1);
	start_read(6);
	replace_log(FILE_HIGH);
	assert_int_equal(guest.files[FILE_LOG].data[GUEST_BASE / 4096 / 8], 0x03);
	guest_disconnect();
	inflight.area.size = 0;
	negotiate(CLOUD_HYPERVISOR, false);
	activate(true);
	expect_served(3);
}

static void firecracker_boots_and_reads_a_new_size(void **state)
{
	negotiate(BIT(VHOST_PROTOCOL_CONFIG), true);
	expect_capacity(0);
	activate(false);
	guest.blk.cfg.size = VOLUME_BYTES;
	expect_capacity(0);
	guest_submit(0, VIRTIO_BLK_T_IN, (VOLUME_BYTES - LEN) / 512, AT, LEN);
	expect_served(1);
}

/* QEMU sends only the regions that it has not sent to the previous export. */
static void continue_qemu_7_2(bool had_started)
{
	flags = 0;
	guest_connect(false);
	set(VHOST_SET_FEATURES, PAYLOAD(FEATURES), 8, -1);
	flags = VHOST_NEED_REPLY;
	if (!had_started)
		share_memory(VHOST_ADD_MEM_REG);
	flags = 0;
	set(VHOST_SET_VRING_NUM, PAYLOAD(.state = {0, RING_SIZE}), 8, -1);
	start_ring(had_started ? 5 : 0);
}

static void qemu_7_2_starts_its_disk_after_a_missed_restart(void **state)
{
	continue_qemu_7_2(false);
	start_read(0);
	expect_served(1);
}

static void qemu_7_2_can_migrate_after_a_restart_while_paused(void **state)
{
	continue_qemu_7_2(true);
	assert_non_null(strstr(vhost_device_problem(&guest.device), "paused"));
	flags = VHOST_NEED_REPLY;
	replace_log(FILE_LOG);
	set(VHOST_SET_FEATURES, PAYLOAD(FEATURES | BIT(VHOST_F_LOG_ALL)), 8, -1);
	call(VHOST_GET_VRING_BASE, PAYLOAD(0), 8, -1, 8);
	assert_int_equal(guest.reply.state.num, 5);
}

static int tear_down(void **state)
{
	guest_disconnect();
	guest_reset();
	return 0;
}

#define TEST(fn) cmocka_unit_test_teardown(fn, tear_down)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(cloud_hypervisor_50_boots),
		TEST(cloud_hypervisor_reconnects),
		TEST(cloud_hypervisor_pauses_with_no_request_in_flight),
		TEST(cloud_hypervisor_52_migrates),
		TEST(firecracker_boots_and_reads_a_new_size),
		TEST(qemu_7_2_starts_its_disk_after_a_missed_restart),
		TEST(qemu_7_2_can_migrate_after_a_restart_while_paused),
	};

	guest_init();
	guest_reset();
	return cmocka_run_group_tests_name("vhost-clients", tests, NULL, NULL);
}
