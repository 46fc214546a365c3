/* SPDX-License-Identifier: BSD-2-Clause */
/* The body of PINGs and PONGs. Damage to zeros would often go unseen. */
#ifndef XBD_NET_PADDING_H
#define XBD_NET_PADDING_H

#include "engine/core/codec.h"

/* XBD_FRAG_MAX bytes, of which a probe takes the first. */
const uint8_t *padding_get(void);

bool padding_is_intact(const struct xbd_msg *m);
/* Has the network changed it? Owners before 0.1.4, which a node cannot refuse, send zeroes. */
bool padding_is_damaged(const struct xbd_msg *m);

#endif
