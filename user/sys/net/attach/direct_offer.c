/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/direct_offer.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "sys/io/clofork.h"
#include "sys/net/attach/fd_offer.h"

struct direct_offer {
	struct fd_offer *offer;
	int disk, lifeline[2];
};

struct topic {
	char text[32];
};

/* As uuid_same_store(). */
static struct topic name_topic(const struct xbd_uuid *store)
{
	unsigned long long half;
	struct topic t;

	memcpy(&half, store, sizeof(half));
	snprintf(t.text, sizeof(t.text), "store-%016llx", half);
	return t;
}

struct direct_offer *direct_offer_open(const struct xbd_uuid *store, int disk, int memory)
{
	struct direct_offer *o = malloc(sizeof(*o));

	if (!o) {
		clofork_close(disk);
		return NULL;
	}
	*o = (struct direct_offer){.disk = disk, .lifeline = {-1, -1}};
	if (disk >= 0 && !pipe2(o->lifeline, O_CLOEXEC))
		o->offer = fd_offer_open(name_topic(store).text,
					 (int[OFFER_FDS]){disk, memory, o->lifeline[0]});
	if (o->offer)
		return o;
	direct_offer_close(o);
	return NULL;
}

void direct_offer_close(struct direct_offer *o)
{
	if (!o)
		return;
	fd_offer_close(o->offer);
	clofork_close(o->disk);
	clofork_close(o->lifeline[0]);
	clofork_close(o->lifeline[1]);
	free(o);
}

static bool take_offer(void *out, const int fds[OFFER_FDS])
{
	*(struct direct_fds *)out =
		(struct direct_fds){clofork_set(fds[0]), clofork_set(fds[1]), clofork_set(fds[2])};
	return true;
}

bool direct_offer_find(const struct xbd_uuid *store, struct direct_fds *out)
{
	return fd_offer_find(name_topic(store).text, take_offer, out);
}
