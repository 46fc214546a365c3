/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes the vhost-user device. The input is a program of actions: messages, changes of the guest's
 * memory and of the inflight area at any moment, completions, handovers and reconnections. Every
 * descriptor, mapping and buffer has to be released.
 */
#include <string.h>

#include "base/minmax.h"
#include "serve/frontend/vhost/guest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum action {
	SUBMIT,
	CHANGE_RING,
	CHANGE_DATA,
	CHANGE_AREA,
	MESSAGE,
	RUN,
	COMPLETE,
	HOLD,
	GROW,
	RECONNECT,
	ACTIONS
};

static const uint8_t *input;
static size_t left;

static void take_bytes(void *to, size_t len)
{
	len = min_u64(len, left);
	memcpy(to, input, len);
	input += len;
	left -= len;
}

static uint32_t take(size_t bytes)
{
	uint32_t value = 0;

	take_bytes(&value, bytes);
	return value;
}

static void change_memory(uint8_t *memory, size_t size)
{
	size_t at = take(2) % size, len = take(1) % 17;

	take_bytes(memory + at, min_u64(len, size - at));
}

/* Moves the data and status descriptors to an indirect table that repeats the former. */
static void lengthen_chain(struct vring_desc *data, uint16_t count)
{
	struct vring_desc *table = (struct vring_desc *)guest.files[FILE_HIGH].data;

	for (uint16_t i = 0; i < count; i++)
		table[i] = (struct vring_desc){data->addr, 512, data->flags, i + 1};
	table[count] = data[1];
	*data = (struct vring_desc){GUEST_BASE + REGION_BYTES, REGION_BYTES, VRING_DESC_F_INDIRECT};
}

static void submit_request(void)
{
	uint16_t head = take(1) % (RING_SIZE - 2);
	uint32_t type = take(1), sector = take(2), at = take(1) * 256;

	guest_submit(head, type % 16, sector, at, take(2));
	if (type >= 0xe0)
		lengthen_chain(&guest.ring->desc[head + 1], take(1) * 8 + 7);
}

static void send_message(void)
{
	struct vhost_message *m = &guest.device.message;
	uint32_t shape = take(1);

	if (guest.device.has_message || guest.device.error)
		return;
	*m = (struct vhost_message){
		.header = {take(1) % 48,
			   shape & 0x80 ? take(1) : VHOST_VERSION | (shape & VHOST_NEED_REPLY)}};
	m->header.size = take(1);
	take_bytes(&m->payload, m->header.size);
	while (m->nfds < (shape & 7)) {
		m->fds[m->nfds] = (int)(take(1) % FILES);
		guest.files[m->fds[m->nfds++]].opened++;
	}
	vhost_device_receive(&guest.device);
	vhost_device_run(&guest.device);
}

/* What a correct client would send may have become wrong. */
static void reconnect(void)
{
	guest_disconnect();
	memset(guest.files[FILE_AREA].data, 0, sizeof(uint32_t));
	guest.foreign_version = take(1) & 1;
	guest_connect(true);
}

static void act(enum action action)
{
	switch (action) {
	case SUBMIT:
		submit_request();
		break;
	case CHANGE_RING:
		change_memory((uint8_t *)guest.ring, sizeof(*guest.ring));
		break;
	case CHANGE_DATA:
		change_memory(guest.files[FILE_LOW].data, REGION_BYTES);
		break;
	case CHANGE_AREA:
		change_memory(guest.files[FILE_AREA].data + sizeof(struct vhost_area), 256);
		break;
	case MESSAGE:
		send_message();
		break;
	case RUN:
		vhost_device_run(&guest.device);
		blk_run(&guest.blk);
		break;
	case COMPLETE:
		memory_run(&guest.memory, take(1) % 4 + 1);
		break;
	case HOLD:
		(guest.blk.holds ? blk_resume : blk_hold)(&guest.blk);
		break;
	case GROW:
		guest.blk.cfg.size = VOLUME_BYTES;
		break;
	default:
		reconnect();
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (!guest.ring)
		guest_init();
	input = data;
	left = min_u64(size, 2048);
	guest_reset();
	guest.memory.reorder = true;
	guest.memory.seed = 1;
	guest_connect(take(1) % 8);
	while (left)
		act(take(1) % ACTIONS);
	guest_settle();
	guest_disconnect();
	return 0;
}
