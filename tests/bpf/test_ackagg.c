/* SPDX-License-Identifier: BSD-2-Clause */
/* The BPF programs leave the same table as the code of the host, and let the same packets up. */
#include <bpf/bpf.h>
#include <errno.h>
#include <linux/bpf.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/mman.h>
#include <time.h>

#include <cmocka.h>

#include "ackagg.skel.h"
#include "base/crc32c.h"
#include "kern/parse.h"
#include "ackagg_writes.h"
#include "netns.h"
#include "node_prog.h"

#define BPF_HISTORIES 100000u
#define TCX_DROP      2
#define TC_MIN	      60u /* bytes: test runs refuse less for TC */

static struct ackagg_bpf *skel;
static struct xbd_ackagg_op *shared; /* of the programs */
static struct xbd_keyring keyring;
static struct frame frame;

static struct xbd_address to[2] = {{{0}}, {{0xfd, 0x77, [15] = 2}}};
static struct xbd_address from[2] = {{{0}}, {{0xfd, 0x77, [15] = 1}}};

static bool is_one_of(const struct xbd_address *a, const struct xbd_address *two)
{
	return !memcmp(a, &two[0], sizeof(*a)) || !memcmp(a, &two[1], sizeof(*a));
}

static uint32_t boot_units(void)
{
	struct timespec t;

	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint32_t)(((uint64_t)t.tv_sec * 1000000000u) >> XBD_ACKAGG_SAMPLE_SHIFT);
}

static void fill_maps(void)
{
	struct xbd_xdp_config cfg = {.port = XBD_NTOHS(XBD_PORT)};
	struct xbd_key_entry also = {.live = 1};
	uint32_t zero = 0, seals = 5;

	xbd_mapped(&to[0], STORE_IP4);
	xbd_mapped(&from[0], PEER_IP4);
	for (unsigned i = 0; i < 2; i++) {
		/* heard of for a long time to come: no packet goes up only for that */
		struct xbd_ackagg_sender s = {.node = 1, .sampled = boot_units() + (1u << 30)};
		struct xbd_endpoint e = {.a = from[i], .port = XBD_NTOHS(4000)};

		assert_int_equal(
			bpf_map_update_elem(bpf_map__fd(skel->maps.local), &to[i], &zero, 0), 0);
		assert_int_equal(bpf_map_update_elem(bpf_map__fd(skel->maps.senders), &e, &s, 0),
				 0);
	}
	codec_keyring_public(&keyring);
	keyring.live |= 1u << 5; /* one that seals */
	assert_int_equal(admit_maps_set_keys(skel->obj, &keyring), 0);
	assert_int_equal(bpf_map_update_elem(bpf_map__fd(skel->maps.keys), &seals, &also, BPF_ANY),
			 0);
	assert_int_equal(bpf_map_update_elem(bpf_map__fd(skel->maps.config), &zero, &cfg, 0), 0);
}

static bool load(void)
{
	skel = ackagg_bpf__open();
	if (!skel)
		return false;
	ackagg_crc_table((uint32_t (*)[256])skel->rodata->crc_table);
	if (ackagg_bpf__load(skel))
		return false;
	shared = mmap(NULL, XBD_ACKAGG_SLOTS * sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED,
		      bpf_map__fd(skel->maps.ops), 0);
	return shared != MAP_FAILED;
}

/* 1 = the packet goes up. */
static int run(const struct bpf_program *prog, int drop)
{
	LIBBPF_OPTS(bpf_test_run_opts, opts, .data_in = frame.b, .data_size_in = frame.len,
		    .repeat = 1);
	struct xdp_md split = {.data_end = ETH_HLEN};

	/* some frames have their headers outside of the linear part; Linux 6.18 and newer can do
	 * that */
	if (drop == XDP_DROP && !rng(4)) {
		opts.ctx_in = &split;
		opts.ctx_size_in = sizeof(split);
		if (!bpf_prog_test_run_opts(bpf_program__fd(prog), &opts))
			return (int)opts.retval != drop;
		opts.ctx_in = NULL;
		opts.ctx_size_in = 0;
	}
	assert_int_equal(bpf_prog_test_run_opts(bpf_program__fd(prog), &opts), 0);
	return (int)opts.retval != drop;
}

/* The same packet by the code of the host, on a table of its own. */
static int natively(struct xbd_ackagg_op *copy)
{
	struct xbd_cursor c = {frame.b, frame.b + frame.len};
	struct xbd_ackagg_sender sender = {.node = 1};
	struct xbd_frame f;
	struct xbd_msg m;
	uint32_t len;

	if (xbd_parse(&c, &f) != XBD_V_ACCEPTED || f.dst_port != XBD_NTOHS(XBD_PORT) ||
	    f.src_port != XBD_NTOHS(4000) || !is_one_of(&f.dst, to) || !is_one_of(&f.src, from))
		return 1;
	len = xbd_datagram(&f, frame.len);
	if (!len || codec_decode(&m, c.pos, len, &keyring, XBD_SIDE_CLIENT) != XBD_V_ACCEPTED ||
	    m.h.type != XBD_T_ACK || xbd_seal_len(&m.h))
		return 1;
	return xbd_ackagg_record_packet(copy, &sender, &m.h, m.body, m.body_len, 0);
}

/* An ACK with several acknowledgements. */
static void build(enum wrap how)
{
	struct xbd_ack more[XBD_ACKS_MAX], first;
	unsigned n = rng(3) ? rng(4) : rng(XBD_ACKS_MAX + 1);
	struct xbd_send s = {.type = XBD_T_ACK, .shard = SHARD, .sender = rng(16) ? 1 : 2};
	uint8_t pkt[sizeof(struct xbd_hdr) + sizeof(more) + sizeof(struct xbd_seal)];
	struct codec_iter it;
	const uint8_t *body;
	struct plain *p;
	uint32_t len;

	first = some_ack(&p);
	s.ver = first.ver;
	s.block = first.block;
	s.count = first.count;
	s.flags = first.flags;
	s.status = first.status;
	for (unsigned i = 0; i < n; i++)
		more[i] = some_ack(&p);
	s.body = more;
	s.body_len = n * (uint32_t)sizeof(*more);
	keyring.use = rng(8) ? 0 : 5;
	codec_begin(&it, &s, &keyring, 1024);
	assert_true(codec_next(&it, (struct xbd_hdr *)pkt, &body, &len));
	memcpy(pkt + sizeof(struct xbd_hdr), body, len);
	len += xbd_seal_len((struct xbd_hdr *)pkt);
	wrap(&frame, how, pkt, (uint32_t)sizeof(struct xbd_hdr) + len);
}

static void damage(void)
{
	uint32_t at = rng(frame.len);

	if (rng(4) == 0)
		frame.len = TC_MIN + rng(frame.len - TC_MIN + 1);
	else
		frame.b[at] ^= (uint8_t)(1 + rng(255));
}

/* Program and host: the same answer, the same table. 1 = the packet goes up. */
static int expect_agreement(bool tc, struct xbd_ackagg_op *copy)
{
	int want, got;

	memcpy(copy, shared, SLOTS * sizeof(*copy));
	want = natively(copy);
	got = tc ? run(skel->progs.xbd_fold_tc, TCX_DROP) : run(skel->progs.xbd_fold_xdp, XDP_DROP);
	assert_int_equal(got, want);
	assert_memory_equal(copy, shared, SLOTS * sizeof(*copy));
	return got;
}

static void programs_fold_as_the_host_does(void **state)
{
	struct xbd_ackagg_op *copy = calloc(XBD_ACKAGG_SLOTS, sizeof(*copy));
	unsigned up = 0, all = 0;

	rng_seed();
	table = shared;
	for (unsigned h = 0; h < BPF_HISTORIES; h++) {
		bool tc = h & 1;

		retire(&op[h % OPS]);
		publish(&op[h % OPS]);
		for (unsigned k = rng(4); k; k--) {
			/* the kernel takes VLAN tags off before TC */
			build(tc ? rng(WRAP_VLAN_IP4) : rng(WRAP_END));
			if (rng(4) == 0)
				damage();
			up += (unsigned)expect_agreement(tc, copy);
			all++;
		}
	}
	print_message("%u of %u packets went up\n", up, all);
	assert_true(up > 1000 && all - up > 1000);
	free(copy);
}

/* Bare ACKs as GRO or loopback delivers them. Returns whether any must go up. */
static int build_train(struct xbd_ackagg_op *copy)
{
	struct xbd_ackagg_sender sender = {.node = 1};
	struct xbd_hdr h[8];
	unsigned n = 2 + rng(rng(2) ? 2 : 7);
	int up = 0;

	keyring.use = 0;
	for (unsigned i = 0; i < n; i++) {
		struct plain *p;
		struct xbd_ack a = some_ack(&p);
		struct xbd_send s = {.type = rng(32) ? XBD_T_ACK : XBD_T_LEASED,
				     .shard = SHARD,
				     .sender = 1,
				     .ver = a.ver,
				     .block = a.block,
				     .count = a.count,
				     .flags = a.flags,
				     .status = a.status};
		struct codec_iter it;

		codec_begin(&it, &s, &keyring, 1024);
		h[i] = it.headers[0];
		if (!rng(32))
			h[i].tag++;
		up |= h[i].tag != it.headers[0].tag || s.type != XBD_T_ACK ||
		      xbd_ackagg_record_packet(copy, &sender, &h[i], NULL, 0, 0);
	}
	wrap(&frame, rng(WRAP_VLAN_IP4), (const uint8_t *)h, n * (uint32_t)sizeof(*h));
	return up;
}

static void merged_acks_are_aggregated_one_by_one(void **state)
{
	struct xbd_ackagg_op *copy = calloc(XBD_ACKAGG_SLOTS, sizeof(*copy));
	struct __sk_buff merged = {.gso_size = sizeof(struct xbd_hdr)};
	LIBBPF_OPTS(bpf_test_run_opts, opts, .data_in = frame.b, .ctx_in = &merged,
		    .ctx_size_in = sizeof(merged), .repeat = 1);
	unsigned dropped = 0;

	table = shared;
	for (unsigned h = 0; h < BPF_HISTORIES / 10; h++) {
		int up;

		for (unsigned i = 0; i < OPS; i++) {
			retire(&op[i]);
			publish(&op[i]);
		}
		memcpy(copy, shared, SLOTS * sizeof(*copy));
		up = build_train(copy);
		opts.data_size_in = frame.len;
		opts.data_size_out = opts.ctx_size_out = 0;
		assert_int_equal(
			bpf_prog_test_run_opts(bpf_program__fd(skel->progs.xbd_fold_tc), &opts), 0);
		assert_int_equal(opts.retval != TCX_DROP, up);
		assert_memory_equal(copy, shared, SLOTS * sizeof(*copy));
		dropped += !up;
	}
	assert_true(dropped > 100);
	free(copy);
}

/* Cut anywhere, a packet that would have stayed goes up and leaves no trace. */
static void truncated_packets_go_up(void **state)
{
	struct xbd_ackagg_op *copy = calloc(XBD_ACKAGG_SLOTS, sizeof(*copy));

	table = shared;
	for (enum wrap how = 0; how < WRAP_END; how++) {
		do {
			retire(&op[0]);
			publish(&op[0]);
			build(how);
		} while (keyring.use || frame.len > 400 || frame.len < wrap_head(how) + 80);
		for (frame.len--; frame.len >= 15; frame.len--) {
			assert_int_equal(expect_agreement(false, copy), 1);
			if (how < WRAP_VLAN_IP4 && frame.len >= TC_MIN)
				assert_int_equal(expect_agreement(true, copy), 1);
		}
	}
	free(copy);
}

int main(void)
{
	const struct CMUnitTest programs[] = {
		cmocka_unit_test(programs_fold_as_the_host_does),
		cmocka_unit_test(merged_acks_are_aggregated_one_by_one),
		cmocka_unit_test(truncated_packets_go_up),
	};
	int failed;

	rng_seed();
	need_bpf();
	libbpf_set_print(NULL);
	if (!load()) {
		printf("the programs cannot be loaded: %s\n", strerror(errno));
		return 1;
	}
	fill_maps();
	failed = cmocka_run_group_tests_name("fold-programs", programs, NULL, NULL);
	ackagg_bpf__destroy(skel);
	return failed ? 1 : 0;
}
