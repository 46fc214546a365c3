/* SPDX-License-Identifier: BSD-2-Clause */
/* Later releases must be able to restore the state: see proto/service.md. */
#include "serve/frontend/vhost/parking.h"

#include "base/time.h"
#include "serve/frontend/channel_state.h"
#include "serve/frontend/vhost/private.h"

/* X(key, field) of a struct */
#define DEVICE_NUMBERS(X)                                                                          \
	X("features", features)                                                                    \
	X("protocol_features", protocol_features)                                                  \
	X("logs", memory.logs)                                                                     \
	X("inflight_queues", area_queues)                                                          \
	X("known_writer", is_known_writer)                                                         \
	X("reported_size", reported_size)                                                          \
	X("spoken", has_spoken)                                                                    \
	X("skipped_negotiation", skipped_negotiation)                                              \
	X("gap", has_gap)
#define RING_NUMBERS(X)                                                                            \
	X("size", size)                                                                            \
	X("desc", desc_addr)                                                                       \
	X("avail", avail_addr)                                                                     \
	X("used", used_addr)                                                                       \
	X("log", log_addr)                                                                         \
	X("logs", logs)                                                                            \
	X("disabled", disabled)                                                                    \
	X("next_avail", next_avail)
#define SAVE(key, field) failed |= json_object_set_new(o, key, json_integer((json_int_t)s->field));

#define RESTORE(key, field) s->field = (typeof(s->field))parcel_number(o, key);

static json_t *save_mapping(const struct vhost_mapping *m, struct parcel *p)
{
	if (!m->data)
		return json_null();
	return json_pack("{s:o, s:I, s:I}", "file", parcel_add_fd(p, m->fd), "size",
			 (json_int_t)m->size, "offset", (json_int_t)m->offset);
}

static json_t *save_region(const struct vhost_region *r, struct parcel *p)
{
	return json_pack("{s:I, s:I, s:o}", "guest", (json_int_t)r->guest_addr, "user",
			 (json_int_t)r->user_addr, "mapping", save_mapping(&r->map, p));
}

static json_t *save_ring(const struct vhost_ring *s, unsigned index, struct parcel *p)
{
	json_auto_t *o =
		json_pack("{s:i, s:b, s:o, s:o, s:o}", "index", index, "started",
			  list_is_linked(&s->link), "kick", parcel_add_fd(p, s->kick_fd), "call",
			  parcel_add_fd(p, s->call_fd), "error", parcel_add_fd(p, s->error_fd));
	bool failed = false;

	RING_NUMBERS(SAVE)
	return failed ? NULL : json_incref(o);
}

static bool is_ring_set(const struct vhost_ring *r)
{
	return r->size || r->desc_addr || r->next_avail || r->disabled || r->call_fd >= 0 ||
	       r->error_fd >= 0;
}

json_t *vhost_device_save(const struct vhost_device *d, struct parcel *p)
{
	const struct vhost_device *s = d;
	json_auto_t *o = json_pack(
		"{s:[], s:[], s:o, s:o, s:o, s:o}", "regions", "rings", "log",
		save_mapping(&d->memory.log, p), "inflight", save_mapping(&d->area, p), "backend",
		parcel_add_fd(p, d->backend_fd), "channel", channel_state_save(&d->channel));
	bool failed = false;

	XBD_ASSERT(list_is_empty(&d->active) && !d->has_message);
	DEVICE_NUMBERS(SAVE)
	for (unsigned i = 0; i < d->memory.count; i++)
		failed |= json_array_append_new(json_object_get(o, "regions"),
						save_region(&d->memory.region[i], p));
	for (unsigned i = 0; i < VHOST_RINGS_MAX; i++)
		if (is_ring_set(&d->ring[i]))
			failed |= json_array_append_new(json_object_get(o, "rings"),
							save_ring(&d->ring[i], i, p));
	return failed ? NULL : json_incref(o);
}

static const char *restore_mapping(struct vhost_device *d, struct vhost_mapping *m,
				   const struct parcel *p, const json_t *o)
{
	*m = (struct vhost_mapping){.size = parcel_number(o, "size"),
				    .offset = parcel_number(o, "offset")};
	return !m->size || d->io->map(parcel_get_fd(p, o, "file"), m)
		       ? NULL
		       : "its memory cannot be mapped again";
}

static const char *restore_region(struct vhost_device *d, const struct parcel *p, const json_t *o)
{
	const json_t *mapping = json_object_get(o, "mapping");
	const struct vhost_wire_region r = {.guest_addr = parcel_number(o, "guest"),
					    .size = parcel_number(mapping, "size"),
					    .user_addr = parcel_number(o, "user"),
					    .mmap_offset = parcel_number(mapping, "offset")};

	return vhost_memory_add(d, &r, parcel_get_fd(p, mapping, "file"));
}

static const char *restore_ring(struct vhost_device *d, struct parcel *p, const json_t *o)
{
	unsigned index = parcel_number(o, "index") % VHOST_RINGS_MAX;
	struct vhost_ring *s = &d->ring[index];

	RING_NUMBERS(RESTORE)
	s->call_fd = parcel_take_fd(p, o, "call");
	s->error_fd = parcel_take_fd(p, o, "error");
	s->kick_fd = parcel_take_fd(p, o, "kick");
	if (s->kick_fd >= 0 && !d->io->watch(d, index, s->kick_fd))
		return "out of memory";
	return parcel_flag(o, "started") ? vhost_ring_start(d, s) : NULL;
}

void vhost_device_restore(struct vhost_device *d, struct parcel *p, const json_t *state,
			  const struct writer_record *parked)
{
	const json_t *o = state;
	struct vhost_device *s = d;

	DEVICE_NUMBERS(RESTORE)
	channel_state_restore(&d->channel, json_object_get(o, "channel"), parked);
	d->backend_fd = parcel_take_fd(p, o, "backend");
	d->error = restore_mapping(d, &d->memory.log, p, json_object_get(o, "log"))
			   ?: restore_mapping(d, &d->area, p, json_object_get(o, "inflight"));
	if (!d->error)
		vhost_adopt_writer(d);
	FOR_ITEMS (region, json_object_get(o, "regions"))
		d->error = d->error ?: restore_region(d, p, region);
	/* The client may have been between the removal of a region and its replacement. */
	d->memory.changing_until = blk_now(d->export->blk) + NS_S;
	FOR_ITEMS (ring, json_object_get(o, "rings"))
		d->error = d->error ?: restore_ring(d, p, ring);
	d->has_work = true;
}
