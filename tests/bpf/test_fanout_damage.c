/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Whatever bytes our socket sends as a write for several replicas: what the fan-out does not
 * understand leaves as it came, once, and of the rest only the destination changes.
 */
#include <bpf/bpf.h>
#include <errno.h>

#include "fanout_tap.h"

#include "fanout.skel.h"
#include "sys/net/attach/clsact.h"
#include "sys/net/netlink/iface.h"
#include "node_prog.h"
#include "rng.h"

#define PACKETS	 50000u /* of each version of IP */
#define LEN_MIN	 60u
#define BODY_MAX 200u
#define SLOTS	 3u
/* Of every frame: the program learns from some of them. */
#define MACS "\2\2\2\2\2\3\2\2\2\2\2\4"

static struct fanout_bpf *skel;
static struct xbd_place place;
static struct xbd_hop hops[SLOTS];
static struct frame in;
static int raw; /* the socket whose packets are copied */
static struct clsact_filter hook;

/* The program learns them anew from ordinary packets. */
static void set_hops(void)
{
	for (unsigned i = 0; i < SLOTS; i++)
		assert_int_equal(bpf_map_update_elem(bpf_map__fd(skel->maps.hops), &place.to[i],
						     &hops[i], BPF_ANY),
				 0);
}

static void set_place(bool ip6)
{
	struct xbd_hop hop = {.seen_ns = 1};
	uint32_t shard = SHARD;

	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	hop.ifindex = if_nametoindex("c0");
	assert_int_equal(setns(store_ns, CLONE_NEWNET), 0);
	memcpy(hop.mac, MACS, sizeof(hop.mac));
	for (unsigned i = 0; i < SLOTS; i++) {
		struct xbd_endpoint *e = &place.to[i];

		xbd_mapped(&e->a, STORE_IP4);
		if (ip6)
			e->a = (struct xbd_address){.b = {0xfd, 0x77, [15] = 2}};
		e->a.b[15] += (uint8_t)i;
		e->port = XBD_NTOHS((uint16_t)(XBD_PORT + i));
		hops[i] = hop;
		hops[i].from = *e; /* each replica has a path of its own */
		hops[i].from.a.b[15] += 100;
		hops[i].from.port = XBD_NTOHS((uint16_t)(40000 + i));
	}
	set_hops();
	assert_int_equal(
		bpf_map_update_elem(bpf_map__fd(skel->maps.table0), &shard, &place, BPF_ANY), 0);
}

/* A VLAN tag would be taken off before the tap sees the frame. */
static bool has_tag(const struct frame *f)
{
	return (f->b[12] == 0x81 && f->b[13] == 0) || (f->b[12] == 0x88 && f->b[13] == 0xa8);
}

static void build(bool ip6)
{
	uint8_t pkt[sizeof(struct xbd_hdr) + BODY_MAX];
	struct xbd_hdr h = {.magic = XBD_MAGIC, .type = XBD_T_WRITE, .shard = SHARD, .ver2 = 7};

	do {
		for (unsigned i = 0; i < sizeof(pkt); i++)
			pkt[i] = (uint8_t)rng(256);
		memcpy(pkt, &h, sizeof(h));
		wrap(&in, ip6 ? WRAP_IP6 : WRAP_IP4, pkt, (uint32_t)sizeof(h) + rng(BODY_MAX));
		memcpy(in.b, MACS, 12);
		/* its checksum */
		in.b[wrap_head(ip6 ? WRAP_IP6 : WRAP_IP4) - 1] = (uint8_t)rng(256);
		for (unsigned k = rng(4); k; k--)
			in.b[12 + rng((in.len < 130 ? in.len : 130) - 12)] = (uint8_t)rng(256);
		if (rng(4) == 0)
			in.len = LEN_MIN + rng(in.len - LEN_MIN);
	} while (has_tag(&in));
}

/* Of 16-bit words, from sum on; the same for 0 and 0xffff, which mean the same. */
static uint32_t sum16(uint32_t sum, const uint8_t *b, uint32_t len)
{
	for (uint32_t i = 0; i < len; i += 2)
		sum += (uint32_t)b[i] << 8 | b[i + 1];
	return sum % 0xffff;
}

/* The replica slots that `in` names, 0 = it is nothing to be copied. */
static uint64_t slots_of(struct xbd_frame *f)
{
	struct xbd_cursor c = {in.b, in.b + in.len};
	struct xbd_hdr h;
	uint32_t at;

	if (xbd_parse(&c, f) != XBD_V_ACCEPTED)
		return 0;
	at = f->head + f->ip_head + (uint32_t)sizeof(struct udphdr);
	if (at + sizeof(h) > in.len)
		return 0;
	memcpy(&h, in.b + at, sizeof(h));
	return h.type == XBD_T_WRITE && h.shard == SHARD ? h.ver2 & ((1u << SLOTS) - 1) : 0;
}

/* Checksums that were right are right again, and those that were wrong as wrong as before. */
static void expect_checksums(const struct xbd_frame *f, const struct caught *out, uint8_t *want)
{
	uint32_t udp = f->head + f->ip_head, addr = f->ip_head == sizeof(struct ipv6hdr) ? 32 : 8;
	const uint8_t *was = in.b + udp + 6, *is = out->b + udp + 6;

	if (was[0] || was[1])
		assert_int_equal(sum16(0, in.b + udp - addr, addr + 8),
				 sum16(0, out->b + udp - addr, addr + 8));
	else /* there is none */
		assert_int_equal(is[0] | is[1], 0);
	memcpy(want + udp + 6, is, 2);
	if (addr == 32)
		return;
	assert_int_equal(sum16(0, in.b + f->head, 20), sum16(0, out->b + f->head, 20));
	memcpy(want + f->head + 10, out->b + f->head + 10, 2);
}

/* `in`, but on the path to the replica in that slot. */
static void expect_copy(const struct xbd_frame *f, unsigned slot, bool is_first,
			const struct caught *out)
{
	const struct xbd_endpoint *to = &place.to[slot];
	uint32_t udp = f->head + f->ip_head;
	bool ip6 = f->ip_head == sizeof(struct ipv6hdr);
	uint8_t want[FRAME_BYTES];

	memcpy(want, in.b, in.len);
	memcpy(want + udp - (ip6 ? 16 : 4), to->a.b + (ip6 ? 0 : 12), ip6 ? 16 : 4);
	memcpy(want + udp + 2, &to->port, 2);
	if (!is_first || memcmp(want, in.b, in.len) != 0) {
		memcpy(want + udp - (ip6 ? 32 : 8), hops[slot].from.a.b + (ip6 ? 0 : 12),
		       ip6 ? 16 : 4);
		memcpy(want + udp, &hops[slot].from.port, 2);
	}
	expect_checksums(f, out, want);
	assert_int_equal(out->len, in.len);
	assert_memory_equal(out->b, want, in.len);
}

/* The next frame that we sent; others on this link are the kernel's own. */
static const struct caught *next(void)
{
	struct timespec pause = {.tv_nsec = 100000};

	for (int i = 0; i < 10000; i++) {
		while (next_frame(&caught[0]))
			if (!memcmp(caught[0].b, MACS, 12))
				return &caught[0];
		nanosleep(&pause, NULL);
	}
	fail_msg("a frame is missing");
	return NULL;
}

static void expect_only_the_path_changes(bool ip6)
{
	unsigned copied = 0;

	rng_seed();
	set_place(ip6);
	for (unsigned n = 0; n < PACKETS; n++) {
		struct xbd_frame f;
		uint64_t slots;

		build(ip6);
		assert_int_equal(send(raw, in.b, in.len, 0), in.len);
		slots = slots_of(&f);
		for (unsigned i = 0; i < SLOTS; i++)
			if (slots >> i & 1)
				expect_copy(&f, i, !(slots & ((1u << i) - 1)), next());
		if (!slots) {
			const struct caught *c = next();

			assert_int_equal(c->len, in.len);
			assert_memory_equal(c->b, in.b, in.len);
			set_hops();
		}
		copied += slots == 7;
	}
	print_message("%u of %u packets went to all replicas\n", copied, PACKETS);
	assert_true(copied > PACKETS / 10 && copied < PACKETS - PACKETS / 10);
}

static void damaged_ip4_packets_do_no_harm(void **state)
{
	expect_only_the_path_changes(false);
}

static void damaged_ip6_packets_do_no_harm(void **state)
{
	expect_only_the_path_changes(true);
}

static void attach(void)
{
	struct sockaddr_ll at = {.sll_family = AF_PACKET};
	const struct xbd_endpoint at_any = {.port = XBD_NTOHS(4000)};
	struct iface iface;
	socklen_t len = sizeof(uint64_t);

	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	raw = socket(AF_PACKET, SOCK_RAW, 0);
	at.sll_ifindex = (int)if_nametoindex("c0");
	if (bind(raw, (struct sockaddr *)&at, sizeof(at)) || iface_find(&iface, "c0", NULL))
		exit(1);
	skel = fanout_bpf__open();
	if (!skel ||
	    getsockopt(raw, SOL_SOCKET, SO_COOKIE, (void *)&skel->rodata->our_socket, &len))
		exit(1);
	if (fanout_bpf__load(skel)) {
		printf("the program cannot be loaded: %s\n", strerror(errno));
		exit(1);
	}
	/* Not by the program that exports share: that one asks whose socket sends, and here none
	 * does. */
	if (clsact_attach(&hook, bpf_program__fd(skel->progs.xbd_fan_out), iface.index, TCX_EGRESS,
			  &at_any)) {
		printf("the program cannot be attached as a TC filter\n");
		exit(1);
	}
	if (setns(store_ns, CLONE_NEWNET))
		exit(1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(damaged_ip4_packets_do_no_harm),
		cmocka_unit_test(damaged_ip6_packets_do_no_harm),
	};
	int failed;

	libbpf_set_print(NULL);
	if (!fan_set_up())
		return 1;
	attach();
	failed = cmocka_run_group_tests_name("fan-out-damage", tests, NULL, NULL);
	(void)clsact_detach(&hook);
	fanout_bpf__destroy(skel);
	tear_down();
	return failed ? 1 : 0;
}
