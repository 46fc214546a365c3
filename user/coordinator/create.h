/* SPDX-License-Identifier: BSD-2-Clause */
/* Memory for a volume that grows. */
#ifndef XBD_COORDINATOR_CREATE_H
#define XBD_COORDINATOR_CREATE_H

#include "coordinator/state/state.h"

bool co_config_is_valid(const struct co_config *cfg);
/* 0 or -ENOMEM. */
int co_create_shard(struct co *co, uint32_t index, const struct co_shard_config *cfg);
/* Empty tables for a shard of that many blocks; NULL = no memory. */
uint8_t *co_tables_new(uint32_t blocks);
/* The shard has that many blocks from now on, and these tables. Its old ones are empty. */
void co_tables_replace(struct co_shard *sh, uint8_t *tables, uint32_t blocks);

#endif
