/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/vhost/guest.h"

#include <stdlib.h>
#include <string.h>

struct guest guest;

static bool map_file(int fd, struct vhost_mapping *m)
{
	if (m->offset > guest.files[fd].size || m->size > guest.files[fd].size - m->offset)
		return false;
	m->data = guest.files[fd].data + m->offset;
	m->mapped = (uint64_t)fd;
	guest.files[fd].mapped++;
	return true;
}

static void unmap_file(const struct vhost_mapping *m)
{
	XBD_ASSERT(guest.files[m->mapped].mapped > 0);
	guest.files[m->mapped].mapped--;
}

static int create_memory(uint64_t size)
{
	guest.files[FILE_AREA].opened++;
	return FILE_AREA;
}

static void close_file(int fd)
{
	XBD_ASSERT(guest.files[fd].opened > 0);
	guest.files[fd].opened--;
}

static void signal_file(int fd)
{
	XBD_ASSERT(guest.files[fd].opened > 0);
	guest.files[fd].signals++;
}

static bool watch_file(struct vhost_device *d, unsigned ring, int fd)
{
	return ring < VHOST_RINGS_MAX;
}

static bool take_reply(struct vhost_device *d, int to, const struct vhost_header *h,
		       const void *payload, int fd)
{
	XBD_ASSERT(h->size <= sizeof(guest.reply));
	if (to >= 0) {
		signal_file(to);
	} else {
		memcpy(&guest.reply, payload, h->size);
		guest.reply_header = *h;
		guest.reply_fd = fd;
		guest.replies++;
	}
	return true;
}

static bool is_connected(struct vhost_device *d)
{
	return guest.connected;
}

#define FIRST_EPOCH 2u

static void save_writer(void *ctx, struct writer_record *record)
{
	*record = (struct writer_record){.volume = guest.blk.history.volume, .nshards = 1};
	record->epoch[0] = FIRST_EPOCH + (uint32_t)guest.writer_version;
}

static uint32_t find_last_written(const void *ctx, uint32_t shard)
{
	return FIRST_EPOCH + (uint32_t)guest.foreign_version;
}

void guest_init(void)
{
	const size_t sizes[FILES] = {REGION_BYTES, REGION_BYTES, LOG_BYTES,
				     sizeof(struct vhost_area) + sizeof(struct vhost_area_queue)};

	for (unsigned i = 0; i <= FILE_AREA; i++) {
		guest.files[i].size = sizes[i];
		XBD_ASSERT(!posix_memalign((void **)&guest.files[i].data, 4096, sizes[i]));
	}
	guest.ring = (struct guest_ring *)guest.files[FILE_LOW].data;
	XBD_ASSERT(!memory_init(&guest.memory, VOLUME_BYTES, 4096));
	XBD_ASSERT(!memory_attach(&guest.memory, &guest.blk,
				  (struct blk_config){.mem_bytes = 2 << 20, .direct_reads = true}));
	guest.export = (struct vhost_export){&guest.blk, NULL,	      "0123456789abcdefghij",
					     NULL,	 save_writer, &guest.writer_version};
}

void guest_reset(void)
{
	for (unsigned i = 0; i < FILES; i++) {
		if (guest.files[i].size)
			memset(guest.files[i].data, 0, guest.files[i].size);
		guest.files[i].signals = 0;
	}
	guest.writer_version = guest.foreign_version = 0;
	guest.blk.cfg.size = VOLUME_BYTES / 2;
	guest.blk.cfg.read_only = false;
	guest.blk.history = (struct writer_history){
		.volume = {{1}}, .is_known = true, .nshards = 1, .last_written = find_last_written};
	blk_resume(&guest.blk);
}

void guest_send(uint32_t type, const union vhost_payload *payload, int fd)
{
	struct vhost_message *m = &guest.device.message;

	*m = (struct vhost_message){
		{type, VHOST_VERSION, sizeof(*payload)}, *payload, {fd}, fd >= 0};
	if (fd >= 0)
		guest.files[fd].opened++;
	vhost_device_receive(&guest.device);
	vhost_device_run(&guest.device);
}

void guest_set_ring_address(uint32_t flags)
{
	const uint64_t used = offsetof(struct guest_ring, used);

	guest_send(VHOST_SET_VRING_ADDR,
		   &(union vhost_payload){.addr = {0, flags, USER_BASE, USER_BASE + used,
						   USER_BASE + offsetof(struct guest_ring, avail),
						   GUEST_BASE + used}},
		   -1);
}

void guest_connect(bool start)
{
	static const struct vhost_io io = {map_file,	unmap_file, create_memory, close_file,
					   signal_file, watch_file, take_reply,	   is_connected};
	const union vhost_payload none = {0};

	guest.connected = true;
	vhost_device_open(&guest.device, &guest.export, &io);
	if (!start)
		return;
	guest_send(VHOST_SET_OWNER, &none, -1);
	guest_send(VHOST_SET_BACKEND_REQ_FD, &none, FILE_BACKEND);
	guest_send(VHOST_GET_CONFIG, &(union vhost_payload){.config.size = 60}, -1);
	guest_send(VHOST_SET_FEATURES, &(union vhost_payload){1ull << VIRTIO_RING_F_EVENT_IDX}, -1);
	guest_send(VHOST_SET_INFLIGHT_FD,
		   &(union vhost_payload){.area = {guest.files[FILE_AREA].size, 0, 1, RING_SIZE}},
		   FILE_AREA);
	for (uint64_t i = FILE_LOW; i <= FILE_HIGH; i++)
		guest_send(VHOST_ADD_MEM_REG,
			   &(union vhost_payload){
				   .memory.region = {{GUEST_BASE + i * REGION_BYTES, REGION_BYTES,
						      USER_BASE + i * REGION_BYTES}}},
			   (int)i);
	guest_send(VHOST_SET_VRING_NUM, &(union vhost_payload){.state = {0, RING_SIZE}}, -1);
	guest_send(VHOST_SET_VRING_BASE, &(union vhost_payload){.state = {0, guest.ring->used.idx}},
		   -1);
	guest_set_ring_address(0);
	guest_send(VHOST_SET_VRING_ERR, &none, FILE_ERROR);
	guest_send(VHOST_SET_VRING_CALL, &none, FILE_CALL);
	guest_send(VHOST_SET_VRING_KICK, &none, FILE_KICK);
	XBD_ASSERT(!guest.device.error);
}

void guest_disconnect(void)
{
	guest.connected = false;
	guest.device.error = "";
	while (!vhost_device_close(&guest.device, false)) {
		blk_run(&guest.blk);
		memory_run(&guest.memory, 100);
	}
	for (unsigned i = 0; i < FILES; i++)
		XBD_ASSERT(!guest.files[i].opened && !guest.files[i].mapped);
	for (unsigned i = 0; i < BLK_CLASSES; i++)
		XBD_ASSERT(guest.blk.pool.class[i].nfree == guest.blk.pool.class[i].limit);
}

void guest_submit(uint16_t head, uint32_t type, uint64_t sector, uint32_t at, uint32_t len)
{
	const uint16_t direction =
		type == VIRTIO_BLK_T_IN || type == VIRTIO_BLK_T_GET_ID ? VRING_DESC_F_WRITE : 0;
	struct guest_ring *r = guest.ring;

	r->header[head] = (struct virtio_blk_outhdr){.type = type, .sector = sector};
	r->status[head] = UINT8_MAX;
	r->desc[head] = (struct vring_desc){GUEST_BASE + offsetof(struct guest_ring, header) +
						    head * sizeof(r->header[0]),
					    sizeof(r->header[0]), VRING_DESC_F_NEXT, head + 1};
	r->desc[head + 1] =
		(struct vring_desc){GUEST_BASE + at, len, VRING_DESC_F_NEXT | direction, head + 2};
	r->desc[head + 2] = (struct vring_desc){
		GUEST_BASE + offsetof(struct guest_ring, status) + head, 1, VRING_DESC_F_WRITE};
	r->avail.ring[r->avail.idx++ % RING_SIZE] = head;
}

void guest_settle(void)
{
	unsigned rounds = 0; /* completions can overwrite a bad guest's ring with more requests */

	do {
		vhost_device_run(&guest.device);
		blk_run(&guest.blk);
	} while ((memory_run(&guest.memory, 100) || vhost_device_has_work(&guest.device)) &&
		 ++rounds < 100);
}
