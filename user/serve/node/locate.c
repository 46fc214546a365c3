/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/node/locate.h"

#include <string.h>
#include <sys/stat.h>

#include "base/error.h"
#include "base/guard.h"
#include "serve/node/search.h"
#include "sys/config/uuid.h"
#include "sys/io/clock.h"

#define LABEL_MS 5000
#define BY_ID	 "/dev/disk/by-id/"

struct locating {
	const struct server_seat *own, *recorded;
	size_t n;
	struct loop loop;
	struct candidate *named; /* node.store, and the head of the list */
	char uuid[XBD_UUID_TEXT];
	char *why;
	size_t why_size;
};

static bool begins_with(const char *text, const char *with)
{
	return !strncmp(text, with, strlen(with));
}

static bool is_device_name(const char *path)
{
	struct stat st;

	if (!stat(path, &st))
		return S_ISBLK(st.st_mode);
	return begins_with(path, "/dev/") && !begins_with(path, "/dev/shm/");
}

static void await_labels(struct locating *l)
{
	int64_t end = clock_now_ms() + LABEL_MS;

	while (!loop_turn(&l->loop, false) && search_is_reading(l->named) && clock_now_ms() < end)
		clock_sleep_ms(1);
}

static bool holds(const struct candidate *c, const struct server_seat *node)
{
	return !c->err && uuid_same_store(&c->uuid, &node->store);
}

/*
 * Nothing tells at the start whether a copy is current, so the device must be the disk itself. For
 * one that is not in the recorded bay, that is disproved if the disk of the recorded identity is
 * missing or still in that bay. A physical disk never stands in for a virtual one: it may be a
 * member of an array that is not assembled yet. Nor does a logical volume or a zvol: their names
 * do not wander, so another one is a snapshot.
 */
static bool is_other_disk(const struct locating *l, const struct candidate *c)
{
	if (!*l->own->place)
		return search_is_at(c, NULL) || begins_with(c->path, "/dev/dm-") ||
		       begins_with(c->path, "/dev/zd");
	if (l->named->is_reading || l->named->err == -EIO)
		return search_is_at(l->named, l->own->place);
	return begins_with(l->named->path, BY_ID) &&
	       (l->named->err == -ENOENT || search_is_at(l->named, l->own->place));
}

static int explain_clone(struct locating *l, const struct candidate *c,
			 const struct candidate *second)
{
	return text_why(
		l->why, l->why_size, -EEXIST,
		"%s does not lead to the store %s, which is on %s%s%s: see \"Cloned disks\" "
		"in xbd(7), and set node.store to the disk with the current data",
		l->named->path, l->uuid, c->path, second ? " and on " : ", another disk",
		second ? second->path : "");
}

/* *out stays NULL if no device has the store. */
static int choose_device(struct locating *l, const struct candidate **out)
{
	const struct candidate *first = NULL, *second = NULL;

	for (const struct candidate *c = l->named->next; c; c = c->next) {
		if (!holds(c, l->own))
			continue;
		if (search_is_at(c, l->own->place)) {
			*out = c;
			return 0;
		}
		second = first;
		first = c;
	}
	if (first && (GUARD(START_ONE_COPY, second != NULL) ||
		      GUARD(START_SAME_DISK, is_other_disk(l, first))))
		return explain_clone(l, first, second);
	*out = first;
	return 0;
}

/*
 * The named device is used nevertheless if it has a store that no node claims, as after a
 * replacement by hand. If it only fails to be read, the daemon retries and reports that.
 */
static int check_named(struct locating *l)
{
	const struct candidate *c = l->named;

	for (const struct server_seat *s = l->recorded; s < l->recorded + l->n; s++)
		if (GUARD(START_OWN_STORE, holds(c, s)))
			return text_why(l->why, l->why_size, -ENODEV,
					"%s: holds the store of node %s, and no disk has the store "
					"%s: check that its disk is connected",
					c->path, s->name, l->uuid);
	if (!c->err || c->is_reading || c->err == -EIO)
		return 0;
	return text_why(l->why, l->why_size, -ENODEV,
			"%s: %s, and no other disk has the store %s: check that its disk is "
			"connected%s",
			c->path, c->err == -XBD_EFORMAT ? "not an xbd store" : xbd_strerror(c->err),
			l->uuid,
			c->err == -XBD_EFORMAT ? ", or see \"A damaged last copy\" in xbd(7)" : "");
}

static int find_device(struct locating *l, struct conf_node *node)
{
	const struct candidate *found = NULL;
	int err;

	if (!search_add(&l->named, &l->loop, node->store))
		return text_why(l->why, l->why_size, -ENOMEM, "out of memory");
	await_labels(l);
	if (holds(l->named, l->own))
		return 0;
	search_add_devices(&l->named, &l->loop, 0, node->store);
	await_labels(l);
	err = choose_device(l, &found);
	if (!found)
		return err ?: check_named(l);
	memcpy(node->store, found->path, sizeof(node->store));
	return 0;
}

int node_locate_store(struct conf_node *node, const struct server_seat *recorded, size_t n,
		      char *why, size_t why_size)
{
	struct locating l = {.recorded = recorded, .n = n, .why = why, .why_size = why_size};
	int err;

	for (size_t i = 0; i < n; i++)
		if (!strcmp(recorded[i].name, node->name))
			l.own = &recorded[i];
	if (!l.own || !is_device_name(node->store))
		return 0;
	xbd_uuid_text(&l.own->store, l.uuid);
	err = loop_init(&l.loop, 64, 8);
	if (err)
		return text_why(why, why_size, err, "cannot set up io_uring: %s",
				loop_why(err) ?: xbd_strerror(err));
	err = find_device(&l, node);
	search_clear(&l.named); /* a read that hangs keeps its memory */
	loop_free(&l.loop);
	return err;
}
