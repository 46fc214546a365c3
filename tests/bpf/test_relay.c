/* SPDX-License-Identifier: BSD-2-Clause */
/* The head of a relay in TC, on single frames: what it clones, and what it leaves to the daemon. */
#include <bpf/bpf.h>
#include <sys/ioctl.h>

#include "fanout_tap.h"

#include "node_prog.h"
#include "proto/relay.h"
#include "relay.skel.h"

#define EPOCH	 5u
#define LOOPBACK 1u
#define DATAGRAM (sizeof(struct xbd_hdr) + XBD_FRAG_MIN)

static struct relay_bpf *skel;
static struct xbd_route route;
static struct xbd_hop hop;
static struct xbd_hdr hdr[2];
static struct frame in, out;
static enum wrap how;

static void sign(struct xbd_hdr *h)
{
	h->tag = xbd_siphash56(&route.key, (const __u64 *)h);
}

static struct xbd_frame parse(const uint8_t *b, uint32_t len)
{
	struct xbd_cursor c = {b, b + len};
	struct xbd_frame f;

	assert_int_equal(xbd_parse(&c, &f), XBD_V_ACCEPTED);
	return f;
}

/* The part of the UDP checksum that addresses, ports and the field itself contribute. */
static uint32_t sum_of(const uint8_t *b)
{
	uint32_t end = wrap_head(how), sum = 0;

	for (uint32_t i = end - 8 - (how == WRAP_IP6 ? 32 : 8); i < end; i += 2)
		sum += (uint32_t)b[i] << 8 | b[i + 1];
	return sum % 0xffff;
}

static void build(unsigned datagrams)
{
	uint8_t bytes[2 * DATAGRAM] = {0};

	memcpy(bytes, &hdr[0], sizeof(hdr[0]));
	memcpy(bytes + DATAGRAM, &hdr[1], sizeof(hdr[1]));
	wrap(&in, how, bytes, datagrams * (uint32_t)DATAGRAM);
	memset(in.b, 0, ETH_ALEN); /* the address of lo */
	in.b[wrap_head(how) - 1] = 0x77;
}

/* The store has slot 1, and forwards to 0 and 2. */
static void reset(void)
{
	struct xbd_frame f;

	build(1);
	f = parse(in.b, in.len);
	route = (struct xbd_route){.until_ns = UINT64_MAX,
				   .key = {{1, 2}},
				   .epoch = EPOCH,
				   .slot = 1,
				   .key_id = 1,
				   .owner = {.a = f.src, .port = f.src_port}};
	hop = (struct xbd_hop){.mac = {0x202, 0x202}, .ifindex = LOOPBACK, .seen_ns = INT64_MAX};
	for (unsigned i = 0; i < 3; i++) {
		route.place.to[i] = (struct xbd_endpoint){.a = f.dst, .port = node_port(i + 1)};
		route.place.to[i].a.b[15] = (uint8_t)(10 + i);
	}
	for (uint8_t i = 0; i < 2; i++) {
		hdr[i] = (struct xbd_hdr){.type = XBD_T_WRITE,
					  .shard = SHARD,
					  .ver = XBD_VER(EPOCH, 1),
					  .frag = i,
					  .nfrag = 4,
					  .len = XBD_FRAG_MIN,
					  .key = 1,
					  .commit = xbd_relay_make(1, &route.owner, 0x5)};
		sign(&hdr[i]);
	}
}

/* True = the daemon is told that the frame was forwarded. Else it gets it unchanged. */
static bool run(unsigned datagrams)
{
	struct __sk_buff ctx = {.gso_size = datagrams > 1 ? DATAGRAM : 0};
	LIBBPF_OPTS(bpf_test_run_opts, opts, .data_in = in.b, .data_out = out.b,
		    .data_size_out = sizeof(out.b), .ctx_in = &ctx, .ctx_size_in = sizeof(ctx));
	uint32_t shard = SHARD, head = wrap_head(how);

	build(datagrams);
	opts.data_size_in = in.len;
	assert_int_equal(bpf_map_update_elem(bpf_map__fd(skel->maps.routes), &shard, &route, 0), 0);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(bpf_map_update_elem(bpf_map__fd(skel->maps.hops),
						     &route.place.to[i], &hop, 0),
				 0);
	assert_int_equal(bpf_prog_test_run_opts(bpf_program__fd(skel->progs.xbd_relay), &opts), 0);
	assert_int_equal((int)opts.retval, -1);
	assert_memory_equal(out.b, in.b, head - sizeof(struct udphdr));
	assert_memory_equal(out.b + head, in.b + head, in.len - head);
	assert_int_equal(sum_of(out.b), sum_of(in.b));
	assert_int_equal(parse(out.b, in.len).dst_port, node_port(0));
	return !parse(out.b, in.len).src_port;
}

#define LEFT_TO_DAEMON(change)                                                                     \
	do {                                                                                       \
		reset();                                                                           \
		change;                                                                            \
		assert_false(run(2));                                                              \
	} while (0)

static void what_the_route_does_not_cover_is_left_to_the_daemon(void **state)
{
	reset();
	assert_true(run(2));
	LEFT_TO_DAEMON(route.until_ns = 1);
	LEFT_TO_DAEMON(route.epoch++);
	LEFT_TO_DAEMON(route.slot = 2);
	LEFT_TO_DAEMON(route.owner.port++);
	LEFT_TO_DAEMON(route.owner.a.b[15]++);
	LEFT_TO_DAEMON(hop.seen_ns = 0);
	LEFT_TO_DAEMON(hop.ifindex++);
	LEFT_TO_DAEMON(hdr[0].tag++);
	LEFT_TO_DAEMON(hdr[1].tag++);
	LEFT_TO_DAEMON((hdr[1].commit = 0, sign(&hdr[1])));
	LEFT_TO_DAEMON((hdr[1].shard++, sign(&hdr[1])));
	LEFT_TO_DAEMON((hdr[1].type = XBD_T_REPAIR, sign(&hdr[1])));
}

static void expect_copy(const struct xbd_endpoint *to)
{
	struct xbd_frame was = parse(in.b, in.len), f;
	uint32_t head = wrap_head(how);

	assert_true(next_frame(caught));
	f = parse(caught->b, caught->len);
	assert_memory_equal(caught->b, hop.mac, sizeof(hop.mac));
	assert_memory_equal(&f.src, &was.dst, sizeof(f.src));
	assert_memory_equal(&f.dst, &to->a, sizeof(f.dst));
	assert_true(f.src_port == was.dst_port && f.dst_port == to->port);
	assert_int_equal(sum_of(caught->b), sum_of(in.b));
	assert_memory_equal(caught->b + head, in.b + head, in.len - head);
}

/* Until now lo was down: the batches above lack what a device needs to segment them. */
static void each_target_gets_a_copy_from_the_head(void **state)
{
	struct ifreq lo = {.ifr_name = "lo", .ifr_flags = IFF_UP};
	int fd = socket(AF_INET, SOCK_DGRAM, 0), one = 1;

	assert_int_equal(ioctl(fd, SIOCSIFFLAGS, &lo), 0);
	close(fd);
	tap = open_tap("lo");
	assert_int_equal(setsockopt(tap, SOL_PACKET, PACKET_IGNORE_OUTGOING, &one, sizeof(one)), 0);
	for (how = WRAP_IP4; how <= WRAP_IP6; how++) {
		reset();
		assert_true(run(1));
		expect_copy(&route.place.to[0]);
		expect_copy(&route.place.to[2]);
		assert_false(next_frame(caught));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_the_route_does_not_cover_is_left_to_the_daemon),
		cmocka_unit_test(each_target_gets_a_copy_from_the_head),
	};
	int failed;

	if (unshare(CLONE_NEWNET)) {
		perror("skipped: no network namespace");
		return 77;
	}
	skel = relay_bpf__open();
	assert_non_null(skel);
	*(uint64_t *)&skel->rodata->our_socket = 1;
	*(uint16_t *)&skel->rodata->our_port = node_port(0);
	assert_int_equal(relay_bpf__load(skel), 0);
	failed = cmocka_run_group_tests_name("relay", tests, NULL, NULL);
	relay_bpf__destroy(skel);
	return failed ? 1 : 0;
}
