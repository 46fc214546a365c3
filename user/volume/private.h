/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the client. */
#ifndef XBD_VOLUME_PRIVATE_H
#define XBD_VOLUME_PRIVATE_H

#include "engine/book/ledger.h"
#include "volume/volume.h"
#include "volume/notice.h"
#include "volume/reader.h"
#include "volume/record_watch.h"

#define FIRST_REPLIES_NS NS_S /* a new standby has heard the stores by then */

static inline uint64_t volume_now(const struct volume *vol)
{
	return loop_now(vol->loop);
}

/* The coordinator has input. */
static inline void volume_wake(struct volume *vol)
{
	vol->has_input = true;
	loop_task_wake(vol->task);
}

/* NULL = it reads no view. */
static inline struct reader *volume_reader(const struct volume *vol)
{
	return vol->snapshot ?: vol->base;
}

/* hub.c */
#define FOR_VOLUMES(vol, lane) LIST_FOR_EACH (struct volume, vol, &(lane)->volumes, member.link)
/* Gives the volume a lane and vol->net. An error leaves one line in vol->why. */
int hub_join(struct volume *vol);
void hub_leave(struct volume *vol);
/* Logs what concerns all volumes. `vol` is one of them, or NULL. */
__attribute__((format(printf, 4, 5))) void hub_log(const struct hub *h, const struct volume *vol,
						   bool warning, const char *fmt, ...);
/* Messages about these shards are for this volume. NULL, or why they cannot be. */
const char *hub_claim_shards(struct volume *vol, const struct co_shard_config *shards, uint32_t n);
/* Unless a volume still uses it. */
void hub_release_peer(struct hub_lane *l, uint32_t peer);
/* For reader_config.is_peer_taken. */
bool hub_has_node_at(void *volume, uint32_t peer);
/* As admin_load_keys(). */
json_t *hub_load_keys(struct hub *h);

/* direct.c */
/* As co_effects.read_directly. */
bool volume_read_directly(void *volume, uint32_t node, const struct xbd_send *request);
void volume_add_direct_status(const struct volume *vol, json_t *status);
void hub_free_local_stores(struct hub *h);

/* lane.c */
extern const struct net_ops lane_ops, lane_snapshot_ops;

/* state.c */
/* One line "what: why" for vol->why; without a why, the text of err. Returns err. */
int volume_fail(struct volume *vol, int err, const char *what, const char *why);
void volume_add_user_status(const struct volume *vol, json_t *j);
__attribute__((format(printf, 3, 4))) void volume_log(const struct volume *vol, bool warning,
						      const char *fmt, ...);
#define volume_log_info(vol, ...) volume_log(vol, false, __VA_ARGS__)
#define volume_log_warn(vol, ...) volume_log(vol, true, __VA_ARGS__)

/* volume.c */
int volume_make_coordinator(struct volume *vol);
void volume_free_coordinator(struct volume *vol);
/* The last step of volume_stop, and all that a standby needs. `releases`: ends the leases. */
void volume_halt(struct volume *vol, bool releases);
/* Like volume_close and volume_open, but front ends stay connected. No request is in flight. */
int volume_reopen(struct volume *vol, const struct volume_config *cfg);

/* snapshot.c */
/* Opens the reader. An error leaves one line in vol->why. */
int volume_open_snapshot(struct volume *vol);
const char *volume_name_older(void *ctx, uint32_t older);
json_t *volume_describe_snapshot(void *ctx, const json_t *req);

/* standby_report.c */
/* text: NULL = it does not wait. */
void standby_report_wait(struct volume *vol, bool well, const char *text);
void standby_report_state(struct volume *vol, enum co_standby_state state);

/* standby_query.c */
/* Abandons a look-up that is pending. */
void volume_drop_query(struct volume *vol);

/* use.c */
/* For each new coordinator, and before it is freed. */
void volume_init_use(struct volume *vol);
void volume_remember_use(struct volume *vol);
/* Before requests pass to the coordinator. */
void volume_run_use(struct volume *vol);
/* True: the STATE_R was the reply to a report. */
bool volume_receive_use(struct volume *vol, uint8_t node, const struct xbd_msg *m);
/* In each step of a stop. False: it waits for the stores. */
bool volume_close_use(struct volume *vol);

/* resume.c */
static inline bool volume_is_resuming(const struct volume *vol)
{
	return vol->resume.state >= RESUME_CHECKING;
}
/* Requests the record of the first shard from its stores, unless that was done a moment ago. */
void volume_query_stores(struct volume *vol);
void volume_receive_state(struct volume *vol, const struct xbd_msg *m);
/* The volume is served. */
void volume_arm_resume(struct volume *vol);
/* Before handover_step, which must be skipped after false. */
bool volume_run_resume(struct volume *vol);
/* All requests fail from now on. */
void volume_stay_fenced(struct volume *vol);

/* transport.c: messages between the coordinator and the nodes */
extern const struct co_effects volume_co_ops;
void volume_take_message(struct volume *vol, const struct xbd_msg *m);
/* As host_alive, pmtu_changed and path_changed of struct net_ops. */
void volume_note_host(struct volume *vol, uint8_t node, uint64_t idle_ns);
void volume_note_pmtu(struct volume *vol, uint8_t node, uint32_t frag_len);
void volume_note_path(struct volume *vol, uint8_t node, bool has_new_address);

/* nodes.c */
/* Tell the kernel which nodes hold which shard. Without the table each is sent its own copy. */
void volume_set_places(struct volume *vol);
void volume_remove_places(struct volume *vol);
/* Tells the coordinator where the nodes reach each other. Part of volume_set_places(). */
void volume_set_addresses(struct volume *vol);
/* Index of the new node, or negative errno and what is wrong with it. */
int volume_add_node(struct volume *vol, const struct volume_node *n, const char **why);
/* A record or a command says where a node is, or which store it has. */
void volume_report_node(void *ctx, const struct volume_node *n);
/* Ask "who are you?" where that is not clear; returns when to come again. */
uint64_t volume_ask_nodes(struct volume *vol);
/* An answer to that. */
void volume_take_node_info(struct volume *vol, const struct xbd_msg *m);
/* The index of the node of this name, which may be a new one. */
int volume_find_or_add(struct volume *vol, const struct volume_node *n, const char **why);
/* The index of the node that a request names: name, address and maybe store. It may be a new one.
 */
int volume_find_or_add_node(struct volume *vol, const json_t *o, const char **why);
/* Commands on the control socket. */
json_t *volume_handle_node(void *ctx, const json_t *req);

/* growth.c */
void volume_report_growth(void *ctx, const struct volume_plan *p, bool numbers_reused);
void volume_set_size(struct volume *vol, uint64_t size);
/* The next step towards wanted_size. */
void volume_continue_growth(struct volume *vol);

/* moves.c */
/* Commands on the control socket. */
json_t *volume_handle_move(void *ctx, const json_t *req);
json_t *volume_handle_pause(void *ctx, const json_t *req);
json_t *volume_handle_cancel(void *ctx, const json_t *req);
json_t *volume_handle_replicas(void *ctx, const json_t *req);
json_t *volume_handle_salvage(void *ctx, const json_t *req);
json_t *volume_handle_witness(void *ctx, const json_t *req);
/* One that has come by way of the records: see record_watch_ops. */
json_t *volume_handle_relayed(void *ctx, const json_t *req);

/* book.c */
json_t *volume_describe_book(const struct volume *vol);
/* After co_tick. */
void volume_run_ledger(struct volume *vol);

/* give_way.c */
/* When the book has changed. */
void volume_offer_space(struct volume *vol);
void volume_give_way(struct volume *vol);

/* mirror_gate.c */
void volume_gate_follow_book(struct volume *vol);
void volume_gate_note_event(struct volume *vol, enum co_event what);
/* Before the coordinator gets the message. */
void volume_gate_receive(struct volume *vol, uint8_t node, const struct xbd_msg *m);
/* After volume_run_ledger. */
void volume_run_gate(struct volume *vol);
/* The coordinator has ended. */
void volume_reset_gate(struct volume *vol);
void volume_add_gate_status(const struct volume *vol, json_t *status);

/* base.c */
struct ledger_change;
void volume_use_bases(struct volume *vol);
void volume_close_base(struct volume *vol);
void volume_add_base_status(struct volume *vol, json_t *status);
bool volume_parse_pin(const json_t *req, struct ledger_change *c);
bool volume_parse_base(const json_t *req, struct ledger_change *c);
bool volume_parse_rollback(const json_t *req, struct ledger_change *c);
bool volume_parse_flatten(const json_t *req, struct ledger_change *c);
void volume_describe_flatten(const struct ledger_change *c, json_t *reply);

/* event_log.c */
void volume_log_fenced(struct volume *vol);
/* Appends the shard's entries of "lost_writes" in the status. */
void volume_describe_losses(const struct volume *vol, const struct co_shard_status *s,
			    json_t *list);
void volume_log_event(struct volume *vol, enum co_event what, uint32_t shard, uint8_t slot,
		      uint64_t arg);
/* Fragments for a node are shorter or longer from now on. */
void volume_log_path(struct volume *vol, uint8_t node, uint32_t frag_len);

/* status.c */
/* Keeps the notice for other hosts current. Returns when to come again. */
uint64_t volume_update_notice(struct volume *vol);
extern const struct admin_handler volume_handlers[], volume_snapshot_handlers[];
/* What commands on other hosts can ask for. */
extern const struct admin_handler volume_relay_handlers[];

#endif
