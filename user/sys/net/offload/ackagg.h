/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The BPF program that aggregates acknowledgements on an exporting host, as proto/ackagg.h says:
 * load, attach, its table. Without it, or when it is detached, every acknowledgement comes by the
 * socket.
 */
#ifndef XBD_NET_ACKAGG_H
#define XBD_NET_ACKAGG_H

#include "sys/net/attach/attach.h"
#include "sys/net/peer/peers.h"

struct ackagg;

/* native: by XDP in the driver instead of TC. why (256 bytes): one line on failure. */
int ackagg_open(struct ackagg **out, const struct offload_config *cfg, bool native,
		struct reason *why);
void ackagg_close(struct ackagg *f);
bool ackagg_attached(const struct ackagg *f);

/* The table, shared with the program; all slots closed at first. */
struct xbd_ackagg_op *ackagg_table(const struct ackagg *f);
/* Acknowledgements from that address are those of `node`. */
int ackagg_add_sender(struct ackagg *f, const struct peer_key *key, uint32_t node);
int ackagg_del_sender(struct ackagg *f, const struct peer_key *key);
/* This host has other addresses, ports or interfaces. why: one line. */
int ackagg_follow(struct ackagg *f, const struct offload_config *cfg, struct reason *why);
int ackagg_set_keys(struct ackagg *f, const struct xbd_keyring *kr);
/* Added to `out`. */
void ackagg_count_packets(const struct ackagg *f, uint64_t out[XBD_ACKAGG_PACKETS]);
/* As hooks_find_ahead(). */
bool ackagg_find_ahead(const struct ackagg *f, char *text, size_t size);
/* Added to out[XBD_ACKAGG_END]. */
void ackagg_counters(const struct ackagg *f, uint64_t *out);

/* The table of proto/ackagg.h's program for CRC32C. */
void ackagg_crc_table(uint32_t table[8][256]);

#endif
