/* SPDX-License-Identifier: BSD-2-Clause */
/* The messages of the client. Each handler returns NULL, or why the connection ends. */
#include <string.h>

#include "serve/frontend/vhost/private.h"

#define FEATURES                                                                                   \
	(VHOST_BIT(VIRTIO_F_VERSION_1) | VHOST_BIT(VIRTIO_RING_F_INDIRECT_DESC) |                  \
	 VHOST_BIT(VIRTIO_RING_F_EVENT_IDX) | VHOST_BIT(VHOST_F_LOG_ALL) |                         \
	 VHOST_BIT(VHOST_F_PROTOCOL_FEATURES) | VHOST_BIT(VIRTIO_BLK_F_SEG_MAX) |                  \
	 VHOST_BIT(VIRTIO_BLK_F_BLK_SIZE) | VHOST_BIT(VIRTIO_BLK_F_TOPOLOGY) |                     \
	 VHOST_BIT(VIRTIO_BLK_F_MQ) | VHOST_BIT(VIRTIO_BLK_F_DISCARD) |                            \
	 VHOST_BIT(VIRTIO_BLK_F_WRITE_ZEROES))
#define PROTOCOL_FEATURES                                                                          \
	(VHOST_BIT(VHOST_PROTOCOL_MQ) | VHOST_BIT(VHOST_PROTOCOL_LOG_SHMFD) |                      \
	 VHOST_BIT(VHOST_PROTOCOL_REPLY_ACK) | VHOST_BIT(VHOST_PROTOCOL_BACKEND_REQ) |             \
	 VHOST_BIT(VHOST_PROTOCOL_CONFIG) | VHOST_BIT(VHOST_PROTOCOL_INFLIGHT_SHMFD) |             \
	 VHOST_BIT(VHOST_PROTOCOL_MEM_SLOTS))
#define CONFIG_HEADER 12u
#define CONFIG_ALIAS  0x100u /* cloud-hypervisor before 51 reads the configuration here */
#define BLOCK_SECTORS (XBD_BLOCK_SIZE / VHOST_SECTOR)

enum rule_flags {
	REPLIES = 0x01,
	HAS_FD = 0x02,
	OF_RING = 0x04, /* the payload begins with the index of a ring */
	DRAINS_RING = 0x08,
	DRAINS_ALL = 0x10,
	DRAINS_IF_ZERO = 0x20, /* DRAINS_RING if the payload's number is 0 */
};

static struct vhost_ring *ring_of(struct vhost_device *d)
{
	return &d->ring[d->message.payload.state.index & VHOST_RING_INDEX_MASK];
}

/* -1 = none. */
static int take_fd(struct vhost_device *d)
{
	return d->message.nfds ? d->message.fds[--d->message.nfds] : -1;
}

static const char *reply(struct vhost_device *d, uint32_t size, int fd)
{
	const struct vhost_header h = {d->message.header.type, VHOST_VERSION | VHOST_REPLY, size};

	return d->io->send(d, -1, &h, &d->message.payload, fd)
		       ? NULL
		       : "the client does not read its replies";
}

static const char *reply_number(struct vhost_device *d, uint64_t value)
{
	d->message.payload.u64 = value;
	return reply(d, sizeof(value), -1);
}

static const char *ignore(struct vhost_device *d)
{
	return NULL;
}

/* No flush feature: writes are durable when they complete. */
static const char *get_features(struct vhost_device *d)
{
	return reply_number(
		d, FEATURES | (blk_is_read_only(d->export->blk) ? VHOST_BIT(VIRTIO_BLK_F_RO) : 0));
}

static const char *set_features(struct vhost_device *d)
{
	d->features = d->message.payload.u64;
	d->memory.logs = d->features & VHOST_BIT(VHOST_F_LOG_ALL);
	return d->features & VHOST_BIT(VIRTIO_F_RING_PACKED) ? "packed rings are not supported"
							     : NULL;
}

static const char *get_protocol_features(struct vhost_device *d)
{
	return reply_number(d, PROTOCOL_FEATURES);
}

static const char *set_protocol_features(struct vhost_device *d)
{
	d->protocol_features = d->message.payload.u64;
	return NULL;
}

static const char *get_queue_num(struct vhost_device *d)
{
	return reply_number(d, VHOST_RINGS_MAX);
}

static const char *get_max_mem_slots(struct vhost_device *d)
{
	return reply_number(d, VHOST_REGIONS_MAX);
}

static const char *set_backend_req_fd(struct vhost_device *d)
{
	vhost_set_fd(d, &d->backend_fd, take_fd(d));
	return NULL;
}

static void remap_rings(struct vhost_device *d)
{
	LIST_FOR_EACH (struct vhost_ring, r, &d->started, link)
		if (!r->in_flight)
			vhost_ring_map(d, r);
}

static const char *set_mem_table(struct vhost_device *d)
{
	const struct vhost_message *m = &d->message;
	uint32_t count = m->payload.memory.count;
	const char *bad = NULL;

	if (count != m->nfds || m->header.size < 8 + count * sizeof(struct vhost_wire_region))
		return "the memory table does not match its descriptors";
	while (d->memory.count)
		vhost_memory_remove(d, 0);
	for (uint32_t i = 0; i < count && !bad; i++)
		bad = vhost_memory_add(d, &m->payload.memory.region[i], m->fds[i]);
	remap_rings(d);
	return bad;
}

static const char *add_mem_reg(struct vhost_device *d)
{
	const char *bad = vhost_memory_add(d, d->message.payload.memory.region, d->message.fds[0]);

	remap_rings(d);
	return bad;
}

static const char *rem_mem_reg(struct vhost_device *d)
{
	const struct vhost_wire_region *gone = d->message.payload.memory.region;

	for (unsigned i = 0; i < d->memory.count; i++) {
		const struct vhost_region *r = &d->memory.region[i];

		if (r->guest_addr == gone->guest_addr && r->user_addr == gone->user_addr &&
		    r->map.size == gone->size) {
			vhost_memory_remove(d, i);
			remap_rings(d);
			return NULL;
		}
	}
	return "the memory region to remove does not exist";
}

static bool replace_mapping(struct vhost_device *d, struct vhost_mapping *m)
{
	struct vhost_mapping next = {.size = d->message.payload.area.size,
				     .offset = d->message.payload.area.offset};

	if (!next.size || !d->io->map(d->message.fds[0], &next))
		return false;
	vhost_unmap(d, m);
	*m = next;
	return true;
}

/* rust-vmm expects the log's size and offset back. QEMU ignores the payload. */
static const char *set_log_base(struct vhost_device *d)
{
	return replace_mapping(d, &d->memory.log) ? reply(d, 2 * sizeof(uint64_t), -1)
						  : "the dirty log cannot be mapped";
}

static const char *set_vring_num(struct vhost_device *d)
{
	uint32_t size = d->message.payload.state.num;

	if (list_is_linked(&ring_of(d)->link))
		return "the size of a running ring was changed";
	if (!size || size > VHOST_RING_SIZE_MAX || size & (size - 1))
		return "the queue size must be a power of 2, at most 1024";
	ring_of(d)->size = (uint16_t)size;
	return NULL;
}

static const char *set_vring_addr(struct vhost_device *d)
{
	const union vhost_payload *p = &d->message.payload;
	struct vhost_ring *r = ring_of(d);

	r->desc_addr = p->addr.desc;
	r->avail_addr = p->addr.avail;
	r->used_addr = p->addr.used;
	r->log_addr = p->addr.log;
	r->logs = p->addr.flags & VHOST_RING_LOGS;
	remap_rings(d);
	return NULL;
}

static const char *set_vring_base(struct vhost_device *d)
{
	if (list_is_linked(&ring_of(d)->link))
		return "the base of a running ring was changed";
	ring_of(d)->next_avail = (uint16_t)d->message.payload.state.num;
	return NULL;
}

static const char *get_vring_base(struct vhost_device *d)
{
	vhost_ring_stop(d, ring_of(d));
	d->message.payload.state.num = ring_of(d)->next_avail;
	return reply(d, sizeof(d->message.payload.state), -1);
}

static const char *set_vring_kick(struct vhost_device *d)
{
	struct vhost_ring *r = ring_of(d);
	bool watched;

	if (!d->message.nfds)
		return "rings without a kick descriptor are not supported";
	watched = d->io->watch(d, (unsigned)(r - d->ring), d->message.fds[d->message.nfds - 1]);
	vhost_set_fd(d, &r->kick_fd, take_fd(d));
	if (!watched)
		return "out of memory";
	return list_is_linked(&r->link) ? NULL : vhost_ring_start(d, r);
}

static const char *set_vring_call(struct vhost_device *d)
{
	struct vhost_ring *r = ring_of(d);

	vhost_set_fd(d, &r->call_fd, take_fd(d));
	if (r->call_fd >= 0 && list_is_linked(&r->link)) /* the old one may have an unread signal */
		d->io->signal(r->call_fd);
	return NULL;
}

static const char *set_vring_err(struct vhost_device *d)
{
	vhost_set_fd(d, &ring_of(d)->error_fd, take_fd(d));
	return NULL;
}

static const char *set_vring_enable(struct vhost_device *d)
{
	ring_of(d)->disabled = !d->message.payload.state.num;
	return NULL;
}

static const char *get_config(struct vhost_device *d)
{
	union vhost_payload *p = &d->message.payload;
	const uint32_t offset =
		p->config.offset - (p->config.offset < CONFIG_ALIAS ? 0 : CONFIG_ALIAS);
	uint32_t sector_size = blk_sector_size(d->export->blk) ?: VHOST_SECTOR;
	const struct virtio_blk_config config = {
		.capacity = blk_channel_resize(&d->channel) / VHOST_SECTOR,
		.seg_max = VHOST_SEGMENTS_MAX,
		.blk_size = sector_size,
		.physical_block_exp = __builtin_ctz(XBD_BLOCK_SIZE / sector_size),
		.min_io_size = XBD_BLOCK_SIZE / sector_size,
		.num_queues = VHOST_RINGS_MAX,
		.max_discard_sectors = VHOST_RANGE_SECTORS,
		.max_discard_seg = 1,
		.discard_sector_alignment = BLOCK_SECTORS,
		.max_write_zeroes_sectors = VHOST_RANGE_SECTORS,
		.max_write_zeroes_seg = 1,
		.write_zeroes_may_unmap = 1,
	};

	if (p->config.size > sizeof(p->config.data))
		return "the request for the configuration is too long";
	for (uint64_t i = 0, at = offset; i < p->config.size; i++, at++)
		p->config.data[i] = at < sizeof(config) ? ((const uint8_t *)&config)[at] : 0;
	if (!offset)
		d->reported_size = d->channel.size;
	return reply(d, CONFIG_HEADER + p->config.size, -1);
}

static uint64_t area_bytes(unsigned queues)
{
	return sizeof(struct vhost_area) + queues * sizeof(struct vhost_area_queue);
}

static const char *get_inflight_fd(struct vhost_device *d)
{
	union vhost_payload *p = &d->message.payload;
	const char *bad;
	int fd;

	if (p->area.queues > VHOST_RINGS_MAX)
		return "too many queues";
	p->area.size = area_bytes(p->area.queues);
	p->area.offset = 0;
	fd = d->io->create_memory(p->area.size);
	if (fd < 0)
		return "cannot create the inflight area";
	bad = reply(d, sizeof(p->area), fd);
	d->io->close(fd);
	return bad;
}

void vhost_adopt_writer(struct vhost_device *d)
{
	const struct vhost_area *area = (const struct vhost_area *)d->area.data;

	if (d->area.size < sizeof(*area) || !area->has_writer || d->is_known_writer)
		return;
	d->is_known_writer = true;
	blk_channel_adopt_writer(&d->channel, (const struct writer_record *)area->writer);
}

static const char *set_inflight_fd(struct vhost_device *d)
{
	static const char foreign[] = "the inflight area is another server's: restart the VM";
	const union vhost_payload *p = &d->message.payload;
	struct vhost_area *area;

	if (!list_is_empty(&d->started))
		return "the inflight area was changed while rings are running";
	if (p->area.size < area_bytes(p->area.queues) || p->area.offset % 8)
		return foreign;
	if (!replace_mapping(d, &d->area))
		return "the inflight area cannot be mapped";
	area = (struct vhost_area *)d->area.data;
	d->area_queues = p->area.queues;
	if (area->magic && area->magic != VHOST_AREA_MAGIC)
		return foreign;
	area->magic = VHOST_AREA_MAGIC;
	if (d->channel.fenced) /* after a reset, the empty record counts as old */
		area->has_writer = 1;
	vhost_adopt_writer(d);
	d->saved_version = 0;
	return NULL;
}

static const struct rule {
	const char *(*handle)(struct vhost_device *d);
	uint8_t size; /* of the shortest payload */
	uint8_t flags;
} rules[VHOST_REQUEST_TYPES] = {
	[VHOST_GET_FEATURES] = {get_features, 0, REPLIES},
	[VHOST_SET_FEATURES] = {set_features, 8},
	[VHOST_SET_OWNER] = {ignore},
	[VHOST_RESET_OWNER] = {ignore},
	[VHOST_SET_MEM_TABLE] = {set_mem_table, 8, DRAINS_ALL},
	[VHOST_SET_LOG_BASE] = {set_log_base, 16, REPLIES | HAS_FD},
	[VHOST_SET_LOG_FD] = {ignore},
	[VHOST_SET_VRING_NUM] = {set_vring_num, 8, OF_RING},
	[VHOST_SET_VRING_ADDR] = {set_vring_addr, 40, OF_RING | DRAINS_RING},
	[VHOST_SET_VRING_BASE] = {set_vring_base, 8, OF_RING},
	[VHOST_GET_VRING_BASE] = {get_vring_base, 8, REPLIES | OF_RING | DRAINS_RING},
	[VHOST_SET_VRING_KICK] = {set_vring_kick, 8},
	[VHOST_SET_VRING_CALL] = {set_vring_call, 8},
	[VHOST_SET_VRING_ERR] = {set_vring_err, 8},
	[VHOST_GET_PROTOCOL_FEATURES] = {get_protocol_features, 0, REPLIES},
	[VHOST_SET_PROTOCOL_FEATURES] = {set_protocol_features, 8},
	[VHOST_GET_QUEUE_NUM] = {get_queue_num, 0, REPLIES},
	/* cloud-hypervisor only disables the rings before it saves or migrates a guest. */
	[VHOST_SET_VRING_ENABLE] = {set_vring_enable, 8, OF_RING | DRAINS_IF_ZERO},
	[VHOST_SET_BACKEND_REQ_FD] = {set_backend_req_fd, 0, HAS_FD},
	[VHOST_GET_CONFIG] = {get_config, CONFIG_HEADER, REPLIES},
	[VHOST_SET_CONFIG] = {ignore}, /* no field is writable */
	[VHOST_GET_INFLIGHT_FD] = {get_inflight_fd, 20, REPLIES},
	[VHOST_SET_INFLIGHT_FD] = {set_inflight_fd, 20, HAS_FD},
	[VHOST_GET_MAX_MEM_SLOTS] = {get_max_mem_slots, 0, REPLIES},
	[VHOST_ADD_MEM_REG] = {add_mem_reg, 40, HAS_FD},
	[VHOST_REM_MEM_REG] = {rem_mem_reg, 40, DRAINS_ALL},
};

static const struct rule *rule_of(const struct vhost_message *m)
{
	return &rules[m->header.type < VHOST_REQUEST_TYPES ? m->header.type : 0];
}

bool vhost_message_drains(const struct vhost_device *d, const struct vhost_ring *r)
{
	unsigned flags = d->has_message ? rule_of(&d->message)->flags : 0;

	if (flags & DRAINS_IF_ZERO && !d->message.payload.state.num)
		flags |= DRAINS_RING;
	return flags & DRAINS_ALL ||
	       (flags & DRAINS_RING && d->message.payload.state.index == (uint32_t)(r - d->ring));
}

static const char *check_message(const struct vhost_message *m, const struct rule *rule)
{
	if ((m->header.flags & VHOST_VERSION_MASK) != VHOST_VERSION)
		return "the client does not speak vhost-user version 1";
	if (!rule->handle)
		return "a message of an unknown type";
	if (m->header.size < rule->size || (rule->flags & HAS_FD && !m->nfds))
		return "a message is too short or lacks its descriptor";
	if (rule->flags & OF_RING && m->payload.state.index >= VHOST_RINGS_MAX)
		return "too many queues";
	return NULL;
}

void vhost_message_drop(struct vhost_device *d)
{
	while (d->message.nfds)
		d->io->close(take_fd(d));
	d->has_message = false;
}

void vhost_message_handle(struct vhost_device *d)
{
	const struct rule *rule = rule_of(&d->message);

	d->error = check_message(&d->message, rule) ?: rule->handle(d);
	if (d->message.header.flags & VHOST_NEED_REPLY && !(rule->flags & REPLIES) &&
	    d->protocol_features & VHOST_BIT(VHOST_PROTOCOL_REPLY_ACK)) {
		const char *bad = reply_number(d, d->error != NULL);

		d->error = d->error ?: bad;
	}
	vhost_message_drop(d);
}
