/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One sent write, a packet for every replica: each must be the very packet that the kernel would
 * have sent there by itself.
 */
#include "fanout_tap.h"

static unsigned ncaught;
static bool offloaded = true; /* checksums are left to the device */

/* Writes that arrive while the loop turns. */
static void catch_writes(struct pair *p, unsigned want)
{
	struct timespec pause = {.tv_nsec = 1000000};
	struct xbd_frame f;

	ncaught = 0;
	for (int i = 0; i < 1000 && ncaught < want; i++) {
		assert_int_equal(loop_turn(&p->loop, false), 0);
		nanosleep(&pause, NULL);
		while (ncaught < 16 && next_frame(&caught[ncaught])) {
			const hdr_in_frame *h = packet_in(&caught[ncaught], &f);

			ncaught += h && h->magic == XBD_MAGIC && h->type == XBD_T_WRITE;
		}
	}
	assert_int_equal(ncaught, want);
}

/* Of the 16-bit words, with what they were added to before; right = 0xffff. */
static uint32_t sum16(uint32_t sum, const uint8_t *b, uint32_t len)
{
	for (uint32_t i = 0; i + 1 < len; i += 2)
		sum += (uint32_t)b[i] << 8 | b[i + 1];
	if (len & 1)
		sum += (uint32_t)b[len - 1] << 8;
	sum = (sum & 0xffff) + (sum >> 16);
	return (sum & 0xffff) + (sum >> 16);
}

/*
 * What tells packets for several replicas from one for each, with the tag over it. A checksum that
 * is left to the device does not depend on it; else it has to be right.
 */
static void normalise_headers(struct caught *c)
{
	struct xbd_frame f;
	const hdr_in_frame *first = packet_in(c, &f);
	uint32_t udp = f.head + f.ip_head, addresses = f.ip_head == 20 ? 8 : 32;
	uint32_t step = (uint32_t)sizeof(*first) + first->len;

	if (!offloaded) {
		assert_int_equal(
			sum16(sum16(f.udp_len + XBD_IP_UDP, c->b + udp - addresses, addresses),
			      c->b + udp, f.udp_len),
			0xffff);
		memset(c->b + udp + 6, 0, 2);
	}
	for (uint32_t at = udp + 8; at + step <= c->len; at += step) {
		hdr_in_frame *h = (void *)(c->b + at);

		h->ver2 = h->stamp = h->tag = 0;
	}
}

/* What differs between any two packets of the kernel: IPv4's identification and its checksum,
 * IPv6's flow label. */
static void normalise(struct caught *c)
{
	normalise_headers(c);
	if (c->b[12] == 0x08 && c->b[13] == 0) {
		assert_int_equal(sum16(0, c->b + 14, 20), 0xffff);
		memset(&c->b[18], 0, 2);
		memset(&c->b[24], 0, 2);
	} else {
		c->b[15] &= 0xf0;
		memset(&c->b[16], 0, 2);
	}
}

static int by_address(const void *a, const void *b)
{
	return memcmp(a, b, 1) ? 1
			       : memcmp(((const struct caught *)a)->b + 14,
					((const struct caught *)b)->b + 14, 40);
}

static uint32_t peers[3];

static void queue_write(struct pair *p, uint32_t shard, uint32_t blocks, unsigned count)
{
	static uint8_t data[4 * XBD_BLOCK_SIZE];
	uint32_t crc[4] = {1, 2, 3, 4};
	struct xbd_send s = {.type = XBD_T_WRITE,
			     .sender = XBD_SLOT_NONE,
			     .count = (uint16_t)blocks,
			     .shard = shard,
			     .ver = XBD_VER(1, 1),
			     .body = data,
			     .body_len = blocks * XBD_BLOCK_SIZE,
			     .crc = crc};

	memset(data, 0x5a, sizeof(data));
	net_send(p->client.net, peers, count, &s);
}

static void send_write(struct pair *p, uint32_t blocks)
{
	queue_write(p, SHARD, blocks, 3);
	net_flush(p->client.net);
}

static void send_leases(struct pair *p)
{
	struct xbd_send s = {.type = XBD_T_LEASE, .shard = SHARD, .ver = XBD_VER(1, 1)};

	for (unsigned i = 0; i < 3; i++)
		net_send(p->client.net, &peers[i], 1, &s);
	net_flush(p->client.net);
}

static void turn_for(struct pair *p, int ms)
{
	struct timespec pause = {.tv_nsec = 1000000};

	while (ms--) {
		assert_int_equal(loop_turn(&p->loop, false), 0);
		nanosleep(&pause, NULL);
	}
}

static void open_host(struct pair *p, bool ip6)
{
	struct net_config cfg = {.side = XBD_SIDE_CLIENT,
				 .ackagg = NET_ACKAGG_OFF,
				 .fanout = true,
				 .listen = address(ip6, 1, 0)};
	struct net_place row = {.shard = SHARD, .peer = {0, 0, 0, UINT32_MAX, UINT32_MAX}};
	struct net_info info;
	char why[256];

	memset(p, 0, sizeof(*p));
	assert_int_equal(loop_init(&p->loop, 256, 8), 0);
	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	assert_int_equal(net_open(&p->client.net, &p->loop, &cfg, &ops, &p->client, why), 0);
	for (unsigned i = 0; i < 3; i++) {
		struct sockaddr_storage to = address(ip6, 2 + i, XBD_PORT);

		peers[i] = row.peer[i] = net_peer_add(p->client.net, (void *)&to, sizeof(to));
	}
	assert_int_equal(setns(store_ns, CLONE_NEWNET), 0);
	net_get_info(p->client.net, &info);
	if (!info.fanout)
		fail_msg("no fan-out: %s", info.fanout_why.text);
	assert_int_equal(net_set_places(p->client.net, &row, 1), 0);
}

static void close_host(struct pair *p)
{
	net_close(p->client.net);
	turn_for(p, 4);
	loop_free(&p->loop);
}

static void expect_equal_packets(bool ip6, uint32_t blocks, unsigned packets)
{
	static struct caught alone[16];
	struct net_counters n;
	struct pair other, p;

	open_host(&other, ip6); /* another exporting process on this host */
	open_host(&p, ip6);
	/* nothing is known of the ways yet: the kernel sends to each */
	send_write(&p, blocks);
	catch_writes(&p, packets);
	net_get_counters(p.client.net, &n);
	assert_int_equal(n.fanout[XBD_FANOUT_SENT], 0);
	memcpy(alone, caught, sizeof(alone));
	turn_for(&p, 60);
	send_leases(&p);
	send_write(&p, blocks);
	catch_writes(&p, packets);
	net_get_counters(p.client.net, &n);
	assert_true(n.fanout[XBD_FANOUT_SENT] > 0);
	assert_int_equal(n.fanout[XBD_FANOUT_COPIES], 2 * n.fanout[XBD_FANOUT_SENT]);
	assert_int_equal(n.fanout[XBD_FANOUT_UNREACHED] + n.fanout[XBD_FANOUT_ODD], 0);
	for (unsigned i = 0; i < packets; i++) {
		normalise(&alone[i]);
		normalise(&caught[i]);
	}
	qsort(alone, packets, sizeof(*alone), by_address);
	qsort(caught, packets, sizeof(*caught), by_address);
	for (unsigned i = 0; i < packets; i++) {
		assert_int_equal(alone[i].len, caught[i].len);
		assert_memory_equal(alone[i].b, caught[i].b, alone[i].len);
	}
	close_host(&p);
	net_get_counters(other.client.net, &n);
	for (unsigned i = 0; i < XBD_FANOUT_END; i++)
		assert_int_equal(n.fanout[i], 0);
	close_host(&other);
}

static void offload(const char *state)
{
	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	sh("ethtool -K c0 tx %s", state);
	offloaded = !strcmp(state, "on");
	assert_int_equal(setns(store_ns, CLONE_NEWNET), 0);
}

/* Fragments of 4 KiB: one packet per block, or one GSO send for several. */
static void copies_are_what_the_kernel_would_send(void **state)
{
	expect_equal_packets(false, 1, 3);
	expect_equal_packets(true, 1, 3);
	expect_equal_packets(false, 2, 3);
	expect_equal_packets(true, 2, 3);
}

static void so_they_are_without_checksum_offload(void **state)
{
	offload("off");
	expect_equal_packets(false, 1, 3);
	expect_equal_packets(true, 1, 3);
	offload("on");
}

/* In the network namespace of the exporting host. */
static void there(const char *command)
{
	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	assert_int_equal(sh("%s", command), 0);
	assert_int_equal(setns(store_ns, CLONE_NEWNET), 0);
}

/* Which of the hosts .2, .3 and .4 the caught writes are for: bits 2, 3 and 4. */
static unsigned receivers(void)
{
	unsigned hosts = 0;

	for (unsigned i = 0; i < ncaught; i++)
		hosts |= 1u << caught[i].b[33];
	return hosts;
}

/* Leases go out as often as an exporting host renews them. */
static void renew_for(struct pair *p, int ms)
{
	for (; ms > 0; ms -= 50) {
		send_leases(p);
		turn_for(p, 50);
	}
}

static uint64_t copies(const struct pair *p)
{
	struct net_counters n;

	net_get_counters(p->client.net, &n);
	return n.fanout[XBD_FANOUT_COPIES];
}

static void copies_follow_a_replica_to_another_card(void **state)
{
	static const uint8_t mac[] = {2, 0, 0, 0, 0, 0x99};
	struct pair p;

	open_host(&p, false);
	renew_for(&p, 100);
	there("ip neigh replace 10.77.0.3 lladdr 02:00:00:00:00:99 dev c0 nud permanent");
	renew_for(&p, 100);
	send_write(&p, 1);
	catch_writes(&p, 3);
	assert_int_equal(copies(&p), 2);
	assert_int_equal(receivers(), 1 << 2 | 1 << 3 | 1 << 4);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(!memcmp(caught[i].b, mac, 6), caught[i].b[33] == 3);
	there("ip neigh del 10.77.0.3 dev c0");
	close_host(&p);
}

/* How many packets of this shard the caught sends have for the host. */
static unsigned count_writes(uint32_t shard, uint8_t host)
{
	unsigned count = 0;
	struct xbd_frame f;

	for (unsigned i = 0; i < ncaught; i++) {
		const uint8_t *at = (const void *)packet_in(&caught[i], &f);

		for (; at < caught[i].b + caught[i].len;
		     at += sizeof(struct xbd_hdr) + XBD_BLOCK_SIZE)
			count += caught[i].b[33] == host &&
				 ((const hdr_in_frame *)at)->shard == shard;
	}
	return count;
}

/* The program reads only the first packet of a send. */
static void shards_share_a_send_only_with_the_same_nodes(void **state)
{
	struct net_place rows[2];
	struct pair p;

	open_host(&p, false);
	rows[0] = (struct net_place){SHARD + 1,
				     {peers[2], UINT32_MAX, peers[0], peers[1], UINT32_MAX}};
	rows[1] = (struct net_place){SHARD + 2,
				     {peers[0], peers[1], UINT32_MAX, UINT32_MAX, UINT32_MAX}};
	assert_int_equal(net_set_places(p.client.net, rows, 2), 0);
	renew_for(&p, 100);
	queue_write(&p, SHARD, 1, 3);
	queue_write(&p, SHARD + 1, 1, 3);
	queue_write(&p, SHARD + 2, 1, 2);
	net_flush(p.client.net);
	catch_writes(&p, 5);
	assert_int_equal(copies(&p), 3);
	for (uint8_t host = 2; host <= 4; host++) {
		assert_int_equal(count_writes(SHARD, host), 1);
		assert_int_equal(count_writes(SHARD + 1, host), 1);
		assert_int_equal(count_writes(SHARD + 2, host), host < 4);
	}
	close_host(&p);
}

/* The program sees nothing of what leaves by another interface: the kernel has to send there. */
static void a_route_that_went_elsewhere_ends_the_copies(void **state)
{
	int usual = tap, other;
	struct pair p;

	open_host(&p, false);
	renew_for(&p, 100);
	there("ip link add d0 type veth peer name d1 && ip link set d1 up && ip link set d0 mtu "
	      "9000 up && ip neigh add 10.77.0.3 lladdr 02:00:00:00:00:99 dev d0 && "
	      "ip route add 10.77.0.3 dev d0 src 10.77.0.1");
	assert_int_equal(setns(client_ns, CLONE_NEWNET), 0);
	other = open_tap("d0");
	assert_int_equal(setns(store_ns, CLONE_NEWNET), 0);
	renew_for(&p, 400);
	send_write(&p, 1);
	catch_writes(&p, 2);
	assert_int_equal(receivers(), 1 << 2 | 1 << 4);
	assert_int_equal(copies(&p), 1);
	tap = other;
	catch_writes(&p, 1);
	assert_int_equal(receivers(), 1 << 3);
	tap = usual;
	close(other);
	there("ip link del d0");
	close_host(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(copies_are_what_the_kernel_would_send),
		cmocka_unit_test(so_they_are_without_checksum_offload),
		cmocka_unit_test(copies_follow_a_replica_to_another_card),
		cmocka_unit_test(shards_share_a_send_only_with_the_same_nodes),
		cmocka_unit_test(a_route_that_went_elsewhere_ends_the_copies),
	};
	int failed;

	if (!fan_set_up())
		return 1;
	failed = cmocka_run_group_tests_name("fan-out", tests, NULL, NULL);
	tear_down();
	return failed ? 1 : 0;
}
