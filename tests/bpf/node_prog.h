/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * xdp_node under BPF_PROG_TEST_RUN: frames in, action and verdict out, and the same verdict by the
 * same header files compiled for the host.
 */
#ifndef XBD_TEST_NODE_PROG_H
#define XBD_TEST_NODE_PROG_H

#include <stdbool.h>

#include "engine/core/codec.h"
#include "proto/maps.h"

#define FRAME_BYTES 9216u
#define STORE_IP4   "\x0a\x4d\x00\x02"
#define PEER_IP4    "\x0a\x4d\x00\x01"

/* How a datagram is wrapped. */
enum wrap { WRAP_IP4, WRAP_IP6, WRAP_VLAN_IP4, WRAP_VLAN_IP6, WRAP_END };

struct frame {
	uint32_t len;
	uint16_t align; /* the IP header at a multiple of 4 */
	uint8_t b[FRAME_BYTES];
};

/* Exits if the program does not load. */
void node_load(void);
void node_free(void);

/* The functions below are about store number 0, until another is chosen. Store n listens on port
 * XBD_PORT + n and has receive queue n. Test runs come on queue 0. */
void node_choose_store(uint32_t number);
uint16_t node_port(uint32_t number); /* network byte order */
void node_set_owner(uint32_t queue, uint32_t number);

/* What the program is told; the native check uses the same. */
void node_configure(enum xbd_side side, uint32_t len_max);
/* Until the next node_configure() the store uses the maps `flows` and `sources` of this object. */
const struct bpf_object *node_gate(void);
/* Only so many bytes of a frame are in its linear part; 0 = as many as fit. False before
 * Linux 6.18. */
bool node_set_linear(uint32_t bytes);
void node_set_keys(const struct xbd_keyring *kr);
void node_set_fence(uint32_t shard, uint32_t epoch);
void node_set_socket(bool there);
/* When the daemon last ran, CLOCK_BOOTTIME. The next PING is answered, however soon it comes. */
void node_set_turned(uint64_t ns);

/* A datagram to the store's port and address. */
void wrap(struct frame *f, enum wrap how, const void *pkt, uint32_t len);
/* Offset of the IP header in a frame, and of its xbd header. */
uint32_t wrap_ip(enum wrap how);
uint32_t wrap_head(enum wrap how);

/* Run the program; *action is an enum xdp_action. Returns the verdict it counted. */
int node_run(const struct frame *f, int *action);
/* The store for which it was counted. */
uint32_t node_counted_for(void);
/* The same; *out is the frame as the program left it. */
int node_run_out(const struct frame *f, int *action, struct frame *out);
/* What the host's compiler makes of the same code, for a daemon that hangs; STALE stands for
 * STALE_NOTIFY as well, PONG for PING_LIMIT. */
int node_native(const struct frame *f);

#endif
