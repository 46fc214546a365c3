/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which key signs which message. The side that asks chooses the key, and a storage node answers
 * with the same one: so a new key is in use as soon as the exporting hosts take it, and nobody is
 * sent a packet that he cannot check.
 *
 * An attacker who has recorded old packets must not be able to turn this back. So a peer that has
 * asked with a newer key is never answered with an older one again, and an exporting host accepts
 * answers with the key of its questions only.
 */
#ifndef XBD_NET_SIGNING_H
#define XBD_NET_SIGNING_H

#include "sys/net/private.h"

/*
 * Checks what codec_decode() leaves open: whether an answer has the key of our questions, and the
 * seal of the body. Returns a verdict; if that is ACCEPTED, the body is readable.
 */
int signing_check(struct net *n, struct xbd_msg *m);
/* Is the message from a sender without a key? It may ask why it gets no answers. */
bool signing_is_stranger(const struct net *n, const struct xbd_msg *m);
/* A message of m->from was accepted. True = it was about keys and needs no further treatment. */
bool signing_take_message(struct net *n, const struct xbd_msg *m);
/* A storage node's next message is for this peer: choose the key. */
void signing_choose_key(struct net *n, uint32_t peer);
void signing_info(const struct net *n, struct net_info *out);

#endif
