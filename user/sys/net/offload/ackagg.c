/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/offload/ackagg.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "ackagg.skel.h"
#include "base/error.h"
#include "sys/net/attach/hooks.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/peer/address.h"

#define TABLE_BYTES (XBD_ACKAGG_SLOTS * sizeof(struct xbd_ackagg_op))
#define CRC32C_POLY 0x82f63b78u /* reflected */

struct ackagg {
	struct ackagg_bpf *skel;
	struct xbd_ackagg_op *table;
	struct hooks hooks;
	struct hooks loopback; /* always by TC */
};

void ackagg_crc_table(uint32_t table[8][256])
{
	for (uint32_t i = 0; i < 256; i++) {
		uint32_t c = i;

		for (int k = 0; k < 8; k++)
			c = c & 1 ? c >> 1 ^ CRC32C_POLY : c >> 1;
		table[0][i] = c;
	}
	for (uint32_t i = 0; i < 256; i++)
		for (int k = 1; k < 8; k++)
			table[k][i] = table[k - 1][i] >> 8 ^ table[0][table[k - 1][i] & 255];
}

static int load_program(struct ackagg *f, const struct offload_config *cfg)
{
	void *p;
	int err;

	f->skel = ackagg_bpf__open();
	if (!f->skel)
		return -errno;
	ackagg_crc_table((uint32_t (*)[256])f->skel->rodata->crc_table);
	err = bpf_load_skeleton(f->skel->skeleton);
	if (err)
		return err;
	p = mmap(NULL, TABLE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED,
		 bpf_map__fd(f->skel->maps.ops), 0);
	if (p == MAP_FAILED)
		return -errno;
	f->table = p;
	return admit_maps_fill(f->skel->obj, cfg);
}

/* Best effort: the process records the ACKs that bypass the program, at the cost of a wake-up. */
static void follow_loopback(struct ackagg *f, const struct offload_config *cfg)
{
	f->loopback.hook = EXPORTS_ACKS;
	f->loopback.prog = bpf_program__fd(f->skel->progs.xbd_fold_tc);
	hooks_follow_loopback(&f->loopback, cfg);
}

static int attach_program(struct ackagg *f, const struct offload_config *cfg, bool native,
			  struct reason *why)
{
	f->hooks.hook = native ? EXPORTS_ACKS_XDP : EXPORTS_ACKS;
	f->hooks.prog =
		bpf_program__fd(native ? f->skel->progs.xbd_fold_xdp : f->skel->progs.xbd_fold_tc);
	return hooks_follow(&f->hooks, cfg, why);
}

int ackagg_open(struct ackagg **out, const struct offload_config *cfg, bool native,
		struct reason *why)
{
	struct ackagg *f = calloc(1, sizeof(*f));
	int err;

	if (!f)
		return -ENOMEM;
	err = load_program(f, cfg);
	if (err)
		bpf_load_failed(err, "the ACK aggregation program", why);
	else
		err = attach_program(f, cfg, native, why);
	if (err) {
		ackagg_close(f);
		return err;
	}
	*out = f;
	return 0;
}

void ackagg_close(struct ackagg *f)
{
	if (!f)
		return;
	hooks_close(&f->hooks);
	hooks_close(&f->loopback);
	if (f->table)
		munmap(f->table, TABLE_BYTES);
	ackagg_bpf__destroy(f->skel);
	free(f);
}

bool ackagg_attached(const struct ackagg *f)
{
	return hooks_are_active(&f->hooks);
}

struct xbd_ackagg_op *ackagg_table(const struct ackagg *f)
{
	return f->table;
}

int ackagg_add_sender(struct ackagg *f, const struct peer_key *key, uint32_t node)
{
	struct xbd_endpoint from = peer_endpoint(key);
	struct xbd_ackagg_sender s = {.node = node};

	return bpf_map_update_elem(bpf_map__fd(f->skel->maps.senders), &from, &s, BPF_ANY);
}

int ackagg_del_sender(struct ackagg *f, const struct peer_key *key)
{
	struct xbd_endpoint from = peer_endpoint(key);

	return bpf_map_delete_elem(bpf_map__fd(f->skel->maps.senders), &from);
}

int ackagg_follow(struct ackagg *f, const struct offload_config *cfg, struct reason *why)
{
	int err = admit_maps_fill(f->skel->obj, cfg);

	if (err)
		return err;
	follow_loopback(f, cfg);
	return hooks_follow(&f->hooks, cfg, why);
}

int ackagg_set_keys(struct ackagg *f, const struct xbd_keyring *kr)
{
	return admit_maps_set_keys(f->skel->obj, kr);
}

void ackagg_counters(const struct ackagg *f, uint64_t *out)
{
	sum_percpu(bpf_map__fd(f->skel->maps.ackagg_counts), 0, XBD_ACKAGG_END, out);
}

void ackagg_count_packets(const struct ackagg *f, uint64_t out[XBD_ACKAGG_PACKETS])
{
	sum_percpu(bpf_map__fd(f->skel->maps.ackagg_counts), XBD_ACKAGG_END, XBD_ACKAGG_PACKETS,
		   out);
}

bool ackagg_find_ahead(const struct ackagg *f, char *text, size_t size)
{
	return hooks_find_ahead(&f->hooks, text, size);
}
