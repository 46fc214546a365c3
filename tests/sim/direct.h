/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef SIM_DIRECT_H
#define SIM_DIRECT_H

#include "sim.h"

/* As options_draw, for SC_direct. */
void directs_draw(struct options *o, uint64_t seed, enum scenario sc);
void directs_init(struct sim *s);
void directs_free(struct sim *s);
/* Before the real store is opened; once its replica serves; when its process dies. */
void directs_share(struct store *st);
void directs_offer(struct host *h);
void directs_withdraw(struct host *h);
/* replica_ops.admit_direct and co_effects.read_directly */
void directs_admit(struct store *st, uint32_t shard, uint32_t epoch, uint8_t slot);
bool directs_read(void *host, uint32_t node, const struct xbd_send *request);
/* EV_DIRECT: the disk is read, and later the host learns it. */
void directs_event(struct sim *s, const struct event *ev);

#endif
