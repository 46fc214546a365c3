/* SPDX-License-Identifier: BSD-2-Clause */
/* What the supervisor and its workers send each other. proto/service.md has the meanings. */
#ifndef XBD_EXPORT_MESSAGES_H
#define XBD_EXPORT_MESSAGES_H

#include <errno.h>
#include <string.h>

#include "base/time.h"
#include "serve/frontend/admission.h"

#define MESSAGE_FORMAT 1	  /* of the news, which can reach another release */
#define REFUSED_NS     (5 * NS_S) /* a guest that reconnects by itself has come again by then */

/* Part of an order "open" and of the news "returned". It stays the same on its way. */
#define CARGO_FIELDS(X)                                                                            \
	X(json, connections, "connections", OPTIONAL)                                              \
	X(json, parked, "parked", OPTIONAL)                                                        \
	X(flag, keeps_device, "keeps_device", OPTIONAL)                                            \
	X(flag, is_greeted, "greeted", OPTIONAL)                                                   \
	X(text, pin, "pin", OPTIONAL)                                                              \
	X(flag, takes_over, "takes_over", OPTIONAL)                                                \
	X(flag, recovers, "recovers", OPTIONAL)
PARCEL_OBJECT(cargo, CARGO_FIELDS)

/* uuid: of the volume or snapshot. volume: that of a snapshot's volume. */
#define PARKED_FIELDS(X)                                                                           \
	X(text, uuid, "uuid", REQUIRED)                                                            \
	X(json, epochs, "epochs", REQUIRED)                                                        \
	X(flag, is_partial, "partial", OPTIONAL)                                                   \
	X(text, volume, "volume", OPTIONAL)
PARCEL_OBJECT(parked, PARKED_FIELDS)

/* What each entry of `connections` has. The portal's also have a client, and the volume's UUID. */
#define CONNECTION_FIELDS(X)                                                                       \
	X(text, protocol, "protocol", REQUIRED)                                                    \
	X(text, client, "client", OPTIONAL)                                                        \
	X(text, uuid, "uuid", OPTIONAL)
PARCEL_OBJECT(connection, CONNECTION_FIELDS)

enum order_kind { ORDER_OPEN, ORDER_YIELD, ORDER_CLOSE, ORDER_MOVE, ORDER_KINDS };

static const char *const order_words[ORDER_KINDS] = {"open", "yield", "close", "move"};

#define ORDER_FIELDS(X)                                                                            \
	X(text, word, "order", REQUIRED)                                                           \
	X(text, volume, "volume", REQUIRED)                                                        \
	X(number, serial, "serial", REQUIRED)                                                      \
	X(json, grants, "grants", OPTIONAL)
PARCEL_OBJECT(order, ORDER_FIELDS)

enum news_kind { NEWS_CLOSED, NEWS_STAYS, NEWS_RETURNED, NEWS_PATHS, NEWS_LOAD, NEWS_KINDS };

static const char *const news_words[NEWS_KINDS] = {"closed", "stays", "returned", "paths", "load"};

#define NEWS_FIELDS(X)                                                                             \
	X(number, format, "format", REQUIRED)                                                      \
	X(text, word, "news", REQUIRED)                                                            \
	X(number, worker, "worker", OPTIONAL)                                                      \
	X(text, volume, "volume", OPTIONAL)                                                        \
	X(text, refusal, "refusal", OPTIONAL)                                                      \
	X(number, error, "errno", OPTIONAL)                                                        \
	X(number, serial, "serial", OPTIONAL)                                                      \
	X(flag, has_failed, "failed", OPTIONAL)                                                    \
	X(flag, has_lost_close, "lost_close", OPTIONAL)                                            \
	X(flag, is_left_open, "left_open", OPTIONAL)                                               \
	X(flag, has_device, "has_device", OPTIONAL)                                                \
	X(json, paths, "paths", OPTIONAL)                                                          \
	X(number, confirmed, "confirmed", OPTIONAL)                                                \
	X(number, percent, "percent", OPTIONAL)                                                    \
	X(json, active, "active", OPTIONAL)                                                        \
	X(flag, needs_restart, "needs_restart", OPTIONAL)
PARCEL_OBJECT(news, NEWS_FIELDS)

/* n: it is none of them. */
static inline unsigned message_find_kind(const char *const *words, unsigned n, const char *word)
{
	unsigned i = 0;

	while (i < n && strcmp(words[i], word))
		i++;
	return i;
}

/* A member that cannot be read is left out. */
static inline struct cargo cargo_of(const struct parcel *p)
{
	struct cargo c;

	(void)cargo_read(&c, p->state);
	return c;
}

/* Sends the cargo of `p`, which may be NULL, with `head`, which it takes. As parcel_send. */
static inline int message_send(int channel, json_t *head, const struct parcel *p)
{
	struct parcel message = p ? *p : (struct parcel){0};
	struct cargo c = p ? cargo_of(p) : (struct cargo){0};
	int err = -ENOMEM;

	message.state = head;
	if (!json_object_update_new(head, cargo_write(&c)))
		err = parcel_send(channel, &message);
	json_decref(head);
	return err;
}

#endif
