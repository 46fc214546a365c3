/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the client. */
#ifndef XBD_CLIENT_PRIVATE_H
#define XBD_CLIENT_PRIVATE_H

#include "client/client.h"
#include "client/record_watch.h"

static inline uint64_t client_now(const struct client *c)
{
	return loop_now(c->loop);
}

/* report.c: lines for people */
__attribute__((format(printf, 2, 3))) void client_info(const struct client *c, const char *fmt,
						       ...);
__attribute__((format(printf, 2, 3))) void client_warn(const struct client *c, const char *fmt,
						       ...);

/* client.c */
int client_make_coordinator(struct client *c);

/* standby.c */
json_t *client_handle_take(void *ctx, const json_t *req);

/* transport.c: messages between the coordinator and the nodes */
extern const struct co_effects client_co_ops;
extern const struct net_ops client_net_ops;

/* nodes.c */
/* Tell the kernel which nodes hold which shard. Without the table each is sent its own copy. */
void client_set_places(struct client *c);
/* Tells the coordinator where the nodes reach each other. Part of client_set_places(). */
void client_set_addresses(struct client *c);
/* Index of the new node, or negative errno and what is wrong with it. */
int client_add_node(struct client *c, const struct client_node *n, const char **why);
/* A record or a command says where a node is, or which store it has. */
void client_report_node(void *ctx, const struct client_node *n);
/* Ask "who are you?" where that is not clear; returns when to come again. */
uint64_t client_ask_nodes(struct client *c);
/* An answer to that. */
void client_take_node_info(struct client *c, const struct xbd_msg *m);
/* The index of the node of this name, which may be a new one. */
int client_find_or_add(struct client *c, const struct client_node *n, const char **why);
/* The index of the node that a request names: name, address and maybe store. It may be a new one.
 */
int client_find_or_add_node(struct client *c, const json_t *o, const char **why);
/* Commands on the control socket. */
json_t *client_handle_node(void *ctx, const json_t *req);

/* growth.c */
void client_report_growth(void *ctx, const struct client_plan *p, bool numbers_reused);
/* The next step towards wanted_size. */
void client_grow(struct client *c);

/* moves.c */
/* Commands on the control socket. */
json_t *client_handle_move(void *ctx, const json_t *req);
json_t *client_handle_pause(void *ctx, const json_t *req);
json_t *client_handle_cancel(void *ctx, const json_t *req);
/* One that has come by way of the records: a relay_fn. */
json_t *client_handle_relayed(void *ctx, const json_t *req);

/* event_log.c */
void client_log_event(struct client *c, enum co_event what, uint32_t shard, uint8_t slot,
		      uint64_t arg);
/* Fragments for a node are shorter or longer from now on. */
void client_log_path(struct client *c, uint8_t node, uint32_t frag_len);

/* status.c */
extern const struct admin_handler client_handlers[];
/* What commands on other hosts can ask for. */
extern const struct admin_handler client_relay_handlers[];

#endif
