/* SPDX-License-Identifier: BSD-2-Clause */
/* Included before the real store's sources: its names make room for the simulator's shim. */
#ifndef SIM_RENAME_H
#define SIM_RENAME_H

#define store_new		  real_store_new
#define store_free		  real_store_free
#define store_format		  real_store_format
#define store_share_tables	  real_store_share_tables
#define store_describe_shared	  real_store_describe_shared
#define store_admit_direct	  real_store_admit_direct
#define store_open		  real_store_open
#define store_close		  real_store_close
#define store_submit		  real_store_submit
#define store_kick		  real_store_kick
#define store_state		  real_store_state
#define store_list_shards	  real_store_list_shards
#define store_info		  real_store_info
#define store_free_space	  real_store_free_space
#define store_is_full		  real_store_is_full
#define store_has_failed	  real_store_has_failed
#define store_revision		  real_store_revision
#define store_set_revision	  real_store_set_revision
#define store_forgotten		  real_store_forgotten
#define store_counters		  real_store_counters
#define store_error_text	  real_store_error_text
#define store_find_bad_block	  real_store_find_bad_block
#define store_set_table_cache	  real_store_set_table_cache
#define store_force_spacemap	  real_store_force_spacemap
#define store_check_tables	  real_store_check_tables
#define store_is_reading_tables	  real_store_is_reading_tables
#define store_list_cuts		  real_store_list_cuts
#define store_holds_above	  real_store_holds_above
#define store_has_damaged_history real_store_has_damaged_history
#define store_usage		  real_store_usage
#define store_take_finding	  real_store_take_finding

#include "../unit/engine/store/small.h"

#endif
