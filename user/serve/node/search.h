/* SPDX-License-Identifier: BSD-2-Clause */
/* Finds the devices that carry a store's label. It only reads, takes no lock, and never waits. */
#ifndef XBD_NODE_SEARCH_H
#define XBD_NODE_SEARCH_H

#include "engine/store/store.h"
#include "sys/config/config.h"
#include "sys/io/loop.h"

struct candidate {
	char path[CONF_PATH_MAX];
	bool is_reading;
	int err; /* 0 = it has a label; -XBD_EFORMAT = it has none */
	struct xbd_uuid uuid;
	uint64_t boot;
	struct candidate *next;

	/* private */
	struct loop *loop;
	struct loop_cb cb;
	int fd;
	unsigned copy;
	void *page;
};

/* Starts to read the labels of `path`, unless the list has it. NULL = no memory. */
struct candidate *search_add(struct candidate **list, struct loop *l, const char *path);
/* Adds all block devices of this size, or with 0 all local ones, except the one at `known`. */
void search_add_devices(struct candidate **list, struct loop *l, uint64_t bytes, const char *known);
/* Does that name in /dev/disk/by-path lead to the device? NULL = any name there. */
bool search_is_at(const struct candidate *c, const char *place);
bool search_is_reading(const struct candidate *list);
/* A device that hangs stays in the list, so it has one read at most. */
void search_clear(struct candidate **list);

#endif
