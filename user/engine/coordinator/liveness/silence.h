/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Why a replica is silent. Its host is asked, which answers even if the daemon is dead or hangs: so
 * the replica is taken for down sooner than by its silence alone. Nothing else may follow from the
 * answer, since anybody on the network could forge it.
 *
 * A replica also counts as silent if only short packets get through to it and back: it would
 * promise, but get no data, and hold up writes.
 */
#ifndef XBD_CO_SILENCE_H
#define XBD_CO_SILENCE_H

#include "engine/coordinator/state/state.h"

/* Ask the hosts of nodes that do not answer. Returns the nodes whose last answer has expired. */
uint64_t co_silence_tick(struct co *co);
/* The replica is silent, and its host reports that its daemon does not run. */
bool co_silence_has_no_daemon(const struct co_shard *sh, uint8_t slot);
/* Has the replica been silent for so long, or for such a reason, that it is to be taken for down?
 */
bool co_silence_is_too_long(const struct co_shard *sh, uint8_t slot);
/* Has the replica's daemon not run, or its host not answered, for so long? False for a slow disk.
 */
bool co_silence_is_absent(const struct co_shard *sh, uint8_t slot, uint64_t for_ns);
enum co_silence co_silence_reason(const struct co_shard *sh, uint8_t slot, uint64_t *idle_ms);

/* What the host says of its daemon, and whether data gets through. True = that has changed. */
bool co_silence_note_host(struct co *co, uint32_t node, uint64_t idle_ns);
bool co_silence_note_data_path(struct co *co, uint32_t node, bool passes);
/* The node has answered: forget what its host said, which was about an earlier silence. */
void co_silence_end(struct co *co, uint32_t node);

#endif
