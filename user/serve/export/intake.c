/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/intake.h"

#include <poll.h>

#include "base/guard.h"
#include "serve/export/messages.h"
#include "sys/config/uuid.h"

void intake_init(struct intake *in)
{
	list_init(&in->unnamed);
	list_init(&in->naming);
	list_init(&in->ready);
}

void intake_add(struct intake *in, struct parcel *p)
{
	const struct cargo c = cargo_of(p);

	if (!json_array_size(c.connections))
		parcel_free(p);
	else
		list_append(GUARD(NAME_PER_CONNECTION, !c.parked) ? &in->unnamed : &in->ready,
			    &p->link);
}

static bool has_client(const struct parcel *p)
{
	FOR_ITEMS (entry, cargo_of(p).connections) {
		struct pollfd socket = {.fd = parcel_get_fd(p, entry, "socket")};
		struct connection c;

		if (connection_read(&c, entry) && *c.client)
			socket.events =
				POLLRDHUP; /* a closed TCP connection only looks half-closed */
		if (poll(&socket, 1, 0) <= 0)
			return true;
	}
	return false;
}

static bool keep_connected(struct list *parcels)
{
	LIST_FOR_EACH_SAFE (struct parcel, p, parcels, link)
		if (!has_client(p))
			parcel_free(p);
	return !list_is_empty(parcels);
}

bool intake_has_clients(struct intake *in)
{
	return keep_connected(&in->unnamed) + keep_connected(&in->naming) +
	       keep_connected(&in->ready);
}

bool intake_find_parked(struct intake *in, struct xbd_uuid *volume)
{
	struct parked parked;

	*volume = (struct xbd_uuid){0};
	(void)keep_connected(&in->ready);
	LIST_FOR_EACH (struct parcel, p, &in->ready, link)
		if (parked_read(&parked, cargo_of(p).parked)) {
			(void)xbd_uuid_parse(*parked.volume ? parked.volume : parked.uuid, volume);
			return true;
		}
	return false;
}

static void admit_paths(struct intake *in, struct list *parcels, const struct xbd_uuid *volume)
{
	struct connection c;
	struct xbd_uuid own;

	LIST_FOR_EACH_SAFE (struct parcel, p, parcels, link) {
		(void)connection_read(&c, json_array_get(cargo_of(p).connections, 0));
		if (strcmp(c.protocol, "nvme") || xbd_uuid_parse(c.uuid, &own) ||
		    !uuid_equal(&own, volume))
			continue;
		list_remove(&p->link);
		list_append(&in->ready, &p->link);
	}
}

void intake_admit_paths(struct intake *in, const struct xbd_uuid *volume)
{
	admit_paths(in, &in->naming, volume);
	admit_paths(in, &in->unnamed, volume);
}

bool intake_begin_naming(struct intake *in)
{
	list_append_all(&in->naming, &in->unnamed);
	return !list_is_empty(&in->naming);
}

void intake_admit_named(struct intake *in)
{
	list_append_all(&in->ready, &in->naming);
}

void intake_drop_named(struct intake *in)
{
	LIST_FOR_EACH_SAFE (struct parcel, p, &in->naming, link)
		parcel_free(p);
}
