/* SPDX-License-Identifier: BSD-2-Clause */
#include "node_prog.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "kern/parse.h"
#include "sys/net/af_xdp/xsk.h"
#include "xdp_node.skel.h"

static struct xdp_node *skel;
static struct xskq *socket0; /* any AF_XDP socket: the program only looks whether there is one */
static uint32_t store;	     /* number of the one that is talked about */
static struct xbd_store config;
static struct xbd_keyring keyring;
static uint32_t fences[XBD_SHARDS_MAX];
static int fence_of[XBD_STORES_MAX];   /* map */
static const volatile uint64_t *stats; /* the program's counters */
static uint32_t counted_for, linear;
#define STATS (XBD_STORES_MAX * XBD_V_XDP_END)

static const uint8_t store6[16] = {0xfd, 0x77, [15] = 2};
static const uint8_t peer6[16] = {0xfd, 0x77, [15] = 1};

static int silent(enum libbpf_print_level level, const char *fmt, va_list ap)
{
	return 0;
}

static void must(int err, const char *what)
{
	if (!err)
		return;
	fprintf(stderr, "%s: %s\n", what, strerror(err < 0 ? -err : errno));
	exit(1);
}

static void set_endpoints(void)
{
	struct xbd_endpoint at = {.port = node_port(store)};
	int fd = bpf_map__fd(skel->maps.endpoints);

	xbd_mapped(&at.a, STORE_IP4);
	must(bpf_map_update_elem(fd, &at, &store, BPF_ANY), "endpoint");
	memcpy(at.a.b, store6, 16);
	must(bpf_map_update_elem(fd, &at, &store, BPF_ANY), "endpoint");
}

static void make_fences(void)
{
	int fd = bpf_map_create(
		BPF_MAP_TYPE_ARRAY, "fence", 4, sizeof(struct xbd_fence), XBD_SHARDS_MAX,
		&(struct bpf_map_create_opts){.sz = sizeof(struct bpf_map_create_opts),
					      .map_flags = BPF_F_MMAPABLE});

	must(fd < 0 ? fd : 0, "fences");
	must(bpf_map_update_elem(bpf_map__fd(skel->maps.fences), &store, &fd, BPF_ANY), "fences");
	if (fence_of[store] > 0)
		close(fence_of[store]);
	fence_of[store] = fd;
}

/*
 * Only we run the program, so its counters need not be one per CPU: in memory that is shared with
 * it they are read without a system call for each packet.
 */
static void share_counters(struct bpf_map *map)
{
	must(bpf_map__set_type(map, BPF_MAP_TYPE_ARRAY), "type of the counters");
	must(bpf_map__set_map_flags(map, BPF_F_MMAPABLE), "flags of the counters");
}

void node_load(void)
{
	libbpf_set_print(silent);
	skel = xdp_node__open();
	must(skel ? 0 : -errno, "cannot open xdp_node");
	share_counters(skel->maps.stats);
	must(xdp_node__load(skel), "cannot load xdp_node");
	stats = mmap(NULL, STATS * sizeof(*stats), PROT_READ, MAP_SHARED,
		     bpf_map__fd(skel->maps.stats), 0);
	must(stats == MAP_FAILED ? -errno : 0, "counters");
	node_choose_store(0);
}

uint16_t node_port(uint32_t number)
{
	return XBD_NTOHS((uint16_t)(XBD_PORT + number));
}

void node_choose_store(uint32_t number)
{
	store = number;
	if (fence_of[number])
		return;
	make_fences();
	set_endpoints();
}

void node_free(void)
{
	xskq_close(socket0);
	xdp_node__destroy(skel);
}

void node_configure(enum xbd_side side, uint32_t len_max)
{
	config = (struct xbd_store){.at.port = node_port(store),
				    .side = (uint16_t)side,
				    .len_max = len_max,
				    .queue = store};
	must(bpf_map_update_elem(bpf_map__fd(skel->maps.stores), &store, &config, BPF_ANY),
	     "store");
}

const struct bpf_object *node_gate(void)
{
	config.gated = 1;
	must(bpf_map_update_elem(bpf_map__fd(skel->maps.stores), &store, &config, BPF_ANY),
	     "store");
	return skel->obj;
}

bool node_set_linear(uint32_t bytes)
{
	static const uint8_t zeroes[128];
	struct xdp_md ctx = {.data_end = ETH_HLEN};
	LIBBPF_OPTS(bpf_test_run_opts, opts, .data_in = zeroes, .data_size_in = sizeof(zeroes),
		    .ctx_in = &ctx, .ctx_size_in = sizeof(ctx));

	linear = bytes;
	return !bytes || !bpf_prog_test_run_opts(bpf_program__fd(skel->progs.xbd_node), &opts);
}

void node_set_keys(const struct xbd_keyring *kr)
{
	keyring = *kr;
	for (uint32_t id = 0; id < XBD_KEYS; id++) {
		struct xbd_key_entry e = {.key = kr->key[id], .live = kr->live >> id & 1};
		uint32_t at = store * XBD_KEYS + id;

		must(bpf_map_update_elem(bpf_map__fd(skel->maps.keys), &at, &e, BPF_ANY), "keys");
	}
}

void node_set_fence(uint32_t shard, uint32_t epoch)
{
	struct xbd_fence f = {.epoch = epoch};

	fences[shard] = epoch;
	must(bpf_map_update_elem(fence_of[store], &shard, &f, BPF_ANY), "fence");
}

void node_set_socket(bool there)
{
	struct xskq_config cfg = {.interface = "lo", .frames = 256};
	int fd = bpf_map__fd(skel->maps.xsks);

	node_set_owner(store, store);
	if (!there) {
		(void)bpf_map_delete_elem(fd, &store);
		return;
	}
	if (!socket0)
		must(xskq_open(&socket0, &cfg), "AF_XDP socket on lo");
	int sock = xskq_fd(socket0);

	must(bpf_map_update_elem(fd, &store, &sock, BPF_ANY), "XSKMAP");
}

void node_set_owner(uint32_t queue, uint32_t number)
{
	struct xbd_queue q = {.owner = number + 1};

	must(bpf_map_update_elem(bpf_map__fd(skel->maps.queues), &queue, &q, BPF_ANY), "queue");
}

void node_set_turned(uint64_t ns)
{
	struct xbd_alive a = {.turned_ns = ns};

	must(bpf_map_update_elem(bpf_map__fd(skel->maps.alive), &store, &a, BPF_ANY), "alive");
}

uint32_t wrap_ip(enum wrap how)
{
	return how >= WRAP_VLAN_IP4 ? 18 : 14;
}

static bool is_ip4(enum wrap how)
{
	return how == WRAP_IP4 || how == WRAP_VLAN_IP4;
}

uint32_t wrap_head(enum wrap how)
{
	return wrap_ip(how) + (is_ip4(how) ? 20 : 40) + 8;
}

void wrap(struct frame *f, enum wrap how, const void *pkt, uint32_t len)
{
	uint8_t *at = f->b + wrap_ip(how);
	struct iphdr ip4 = {.version = 4,
			    .ihl = 5,
			    .tot_len = XBD_NTOHS((uint16_t)(28 + len)),
			    .ttl = 64,
			    .protocol = IPPROTO_UDP};
	struct ipv6hdr ip6 = {.version = 6,
			      .payload_len = XBD_NTOHS((uint16_t)(8 + len)),
			      .nexthdr = IPPROTO_UDP,
			      .hop_limit = 64};
	struct udphdr udp = {.source = XBD_NTOHS(4000),
			     .dest = XBD_NTOHS(XBD_PORT),
			     .len = XBD_NTOHS((uint16_t)(8 + len))};
	uint16_t proto = XBD_NTOHS(is_ip4(how) ? ETH_P_IP : ETH_P_IPV6);

	memset(f->b, 2, 12);
	memcpy(at - 2, &proto, 2);
	if (how >= WRAP_VLAN_IP4)
		memcpy(f->b + 12, "\x81\x00\x00\x2a", 4);
	memcpy(&ip4.saddr, PEER_IP4, 4);
	memcpy(&ip4.daddr, STORE_IP4, 4);
	memcpy(&ip6.saddr, peer6, 16);
	memcpy(&ip6.daddr, store6, 16);
	if (is_ip4(how))
		memcpy(at, &ip4, 20);
	else
		memcpy(at, &ip6, 40);
	memcpy(f->b + wrap_head(how) - 8, &udp, 8);
	if (len)
		memcpy(f->b + wrap_head(how), pkt, len);
	f->len = wrap_head(how) + len;
}

int node_run(const struct frame *f, int *action)
{
	return node_run_out(f, action, NULL);
}

int node_run_out(const struct frame *f, int *action, struct frame *out)
{
	LIBBPF_OPTS(bpf_test_run_opts, opts, .data_in = f->b, .data_size_in = f->len, .repeat = 1,
		    .data_out = out ? out->b : NULL, .data_size_out = out ? FRAME_BYTES : 0);
	static uint64_t before[STATS];
	struct xdp_md ctx = {.data_end = linear};
	int verdict = -1;

	opts.ctx_in = linear ? &ctx : NULL;
	opts.ctx_size_in = linear ? sizeof(ctx) : 0;
	memcpy(before, (const void *)stats, sizeof(before));
	must(bpf_prog_test_run_opts(bpf_program__fd(skel->progs.xbd_node), &opts), "test run");
	*action = (int)opts.retval;
	if (out)
		out->len = opts.data_size_out;
	for (uint32_t i = 0; i < STATS; i++) {
		if (stats[i] == before[i])
			continue;
		/* exactly one verdict, counted once, for one store */
		verdict = verdict < 0 && stats[i] == before[i] + 1 ? (int)(i % XBD_V_XDP_END)
								   : XBD_V_END;
		counted_for = i / XBD_V_XDP_END;
	}
	return verdict;
}

uint32_t node_counted_for(void)
{
	return counted_for;
}

static bool is_local(const struct xbd_address *a)
{
	struct xbd_address a4;

	xbd_mapped(&a4, STORE_IP4);
	return !memcmp(a, &a4, sizeof(a4)) || !memcmp(a, store6, sizeof(store6));
}

int node_native(const struct frame *f)
{
	struct xbd_cursor c = {f->b, f->b + f->len};
	struct xbd_frame fr;
	struct xbd_msg m;
	uint32_t len;
	int v = xbd_parse(&c, &fr);

	if (v != XBD_V_ACCEPTED)
		return v;
	if (fr.dst_port != config.at.port || !is_local(&fr.dst))
		return XBD_V_NOT_OURS;
	if (xbd_frame_is_merged(&fr, f->len))
		return XBD_V_MERGED;
	len = xbd_datagram(&fr, f->len);
	if (!len)
		return XBD_V_SHORT;
	memcpy(&m.h, c.pos, sizeof(m.h)); /* in a frame it is not aligned */
	if (config.side == XBD_SIDE_CLIENT && m.h.type != XBD_T_DATA)
		return XBD_V_NOT_OURS;
	if (xbd_body_is_merged(&m.h, len - sizeof(struct xbd_hdr)))
		return XBD_V_MERGED;
	v = codec_decode(&m, c.pos, len, &keyring, config.side);
	if (v == XBD_V_TAG) /* it may be that of the body of a COPY */
		v = xbd_check_tag(&m.h, keyring.key, keyring.live);
	if (v != XBD_V_ACCEPTED && v != XBD_V_BODY_CRC) /* XDP does not look at bodies */
		return v;
	if (f->len > config.len_max)
		return XBD_V_NO_SOCKET;
	if (m.h.type == XBD_T_PING && !m.h.len)
		return XBD_V_PONG;
	return xbd_is_stale(&m.h, fences[m.h.shard]) ? XBD_V_STALE : XBD_V_STEERED;
}
