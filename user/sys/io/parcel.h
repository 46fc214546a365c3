/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A JSON object with any number of descriptors, on its way to another process. Packed, it is a
 * single descriptor: a socket whose queue holds the rest. So it can wait in another socket or in
 * systemd's descriptor store, and closing it closes all that it holds.
 */
#ifndef XBD_IO_PARCEL_H
#define XBD_IO_PARCEL_H

#include <jansson.h>
#include <stdint.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "base/list.h"

struct parcel {
	json_t *state;
	int *fds; /* -1 = it was taken */
	unsigned nfds;
	bool is_incomplete;    /* memory or descriptors were exhausted: it cannot be packed */
	struct list_node link; /* for its holder */
};

/* Takes the object. NULL if that is NULL, or out of memory. */
struct parcel *parcel_new(json_t *state);
/* Closes the descriptors that it still has, and leaves its list. NULL is fine. */
void parcel_free(struct parcel *p);

/* Adds a duplicate. Returns a new reference that stands for it in the state; null if fd is -1. */
json_t *parcel_add_fd(struct parcel *p, int fd);
/* The descriptor that a member of `object` stands for, or -1. It stays in the parcel. */
int parcel_get_fd(const struct parcel *p, const json_t *object, const char *key);
/* The same, but the caller owns it. */
int parcel_take_fd(struct parcel *p, const json_t *object, const char *key);

/* A descriptor, or a negative errno. The parcel stays as it is. */
int parcel_pack(const struct parcel *p);
/* Closes fd. NULL: it was no parcel, or a part is lost. */
struct parcel *parcel_unpack(int fd);

/* A pair of connected sockets with room for thousands of parcels. 0 or a negative errno. */
int parcel_open_channel(int ends[2]);
/* Never blocks. 0 or a negative errno; -EPIPE: the other end takes no more. */
int parcel_send(int channel, const struct parcel *p);
/* Never blocks. -EAGAIN: there is none; -EPIPE: nor will be; -EBADMSG: one was lost. */
int parcel_receive(int channel, struct parcel **out);

/* Members of the state that may be missing: 0 and false then. */
static inline uint64_t parcel_number(const json_t *object, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(object, key));
}

static inline bool parcel_flag(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

#endif
