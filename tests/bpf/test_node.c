/* SPDX-License-Identifier: BSD-2-Clause */
/* Verdicts of xdp_node, packet by packet. Argument: the golden packets. */
#include <time.h>

#include "node_seeds.h"
#include "proto/pong.h"
#include "proto/relay.h"

/* What XDP cannot tell from merged datagrams is left to the daemon, which refuses it. */
static int xdp_verdict(const struct vector *v)
{
	struct xbd_hdr h;

	if (v->len > XBD_PACKET_MAX)
		return XBD_V_MERGED;
	memcpy(&h, v->bytes, sizeof(h));
	return v->verdict == XBD_V_LENGTH && xbd_body_is_merged(&h, v->len - 64) ? XBD_V_MERGED
										 : v->verdict;
}

static void golden_packets_meet_their_verdicts(void **state)
{
	reset();
	for (unsigned i = 0; i < nseeds; i++) {
		const struct vector *v = &seeds[i];
		bool good = v->verdict == XBD_V_ACCEPTED || v->verdict == XBD_V_BODY_CRC;
		bool ping = v->bytes[2] == XBD_T_PING && v->len == sizeof(struct xbd_hdr);

		node_configure(v->side, UINT32_MAX);
		for (enum wrap how = 0; how < WRAP_END; how++) {
			wrap(&frame, how, v->bytes, v->len);
			node_set_turned(0);
			if (v->side == XBD_SIDE_CLIENT && v->len >= sizeof(struct xbd_hdr) &&
			    v->bytes[2] != XBD_T_DATA)
				expect(XBD_V_NOT_OURS); /* an export takes only read data by AF_XDP
							 */
			else
				expect(good && ping ? XBD_V_PONG
				       : good	    ? XBD_V_STEERED
						    : xdp_verdict(v));
		}
	}
}

static void a_relayed_write_is_steered_at_head_and_targets(void **state)
{
	struct vector v = *seed("a write of one block in one packet");
	struct xbd_keyring kr;
	struct xbd_hdr h;

	reset();
	vector_keyring(&kr);
	memcpy(&h, v.bytes, sizeof(h));
	for (uint8_t head = 0; head < 2; head++) {
		h.commit = xbd_relay_make(head, 7 & ~(1u << head));
		h.tag = xbd_siphash56(&kr.key[h.key], (const __u64 *)&h);
		memcpy(v.bytes, &h, sizeof(h));
		wrap(&frame, WRAP_IP4, v.bytes, v.len);
		expect(XBD_V_STEERED);
	}
}

static void without_a_socket_the_kernel_gets_it(void **state)
{
	reset();
	node_set_socket(false);
	wrap_seed(WRAP_IP4, "the longest read");
	expect(XBD_V_NO_SOCKET);
	node_set_fence(7, 4); /* a stale one that the daemon is to answer, too */
	expect(XBD_V_NO_SOCKET);
	node_set_fence(7, 0);
	wrap_seed(WRAP_IP4, "the question whether a daemon runs");
	expect(XBD_V_NO_SOCKET);
}

/* n datagrams of one sender, merged into one frame as GRO does it. */
static void wrap_merged(enum wrap how, const char *name, uint32_t n)
{
	static uint8_t all[8 * XBD_PACKET_MAX];
	const struct vector *v = seed(name);

	assert_true((size_t)n * v->len <= sizeof(all));
	for (uint32_t i = 0; i < n; i++)
		memcpy(all + (size_t)i * v->len, v->bytes, v->len);
	wrap(&frame, how, all, n * v->len);
}

static void merged_datagrams_go_to_the_kernel(void **state)
{
	static const char *const names[] = {"the longest read",
					    "first of four fragments of a write of one block",
					    "a write of one block in one packet"};

	reset();
	for (enum wrap how = 0; how < WRAP_END; how++)
		for (unsigned i = 0; i < 3; i++) {
			wrap_merged(how, names[i], 1);
			expect(XBD_V_STEERED);
			wrap_merged(how, names[i], 2);
			expect(XBD_V_MERGED);
			if (i == 2)
				continue;
			wrap_merged(how, names[i], 7);
			expect(XBD_V_MERGED);
		}
	/* one that is fenced must not take the others with it */
	node_set_fence(7, 9);
	wrap_merged(WRAP_IP4, names[0], 2);
	expect(XBD_V_MERGED);
	node_set_fence(7, 0);
}

static void what_is_too_long_for_the_socket_goes_to_the_kernel(void **state)
{
	reset();
	wrap_seed(WRAP_IP4, "a write of one block in one packet"); /* in two buffers */
	node_configure(XBD_SIDE_STORE, frame.len);
	expect(XBD_V_NO_SOCKET);
	wrap_seed(WRAP_IP4, "the longest read");
	node_configure(XBD_SIDE_STORE, frame.len);
	expect(XBD_V_STEERED);
	node_configure(XBD_SIDE_STORE, frame.len - 1);
	expect(XBD_V_NO_SOCKET);
}

/* One byte of a good frame changed. */
static void with_byte(enum wrap how, uint32_t at, uint8_t value, int verdict)
{
	wrap_seed(how, "the longest read");
	frame.b[at] = value;
	expect(verdict);
}

static void other_traffic_passes(void **state)
{
	reset();
	with_byte(WRAP_IP4, 12, 0x86, XBD_V_NOT_OURS);	    /* EtherType */
	with_byte(WRAP_IP4, 23, 6, XBD_V_NOT_OURS);	    /* TCP */
	with_byte(WRAP_IP4, 33, 3, XBD_V_NOT_OURS);	    /* address */
	with_byte(WRAP_IP4, 37, 0xff, XBD_V_NOT_OURS);	    /* port */
	with_byte(WRAP_IP4, 14, 0x65, XBD_V_NOT_OURS);	    /* IP version */
	with_byte(WRAP_IP6, 20, 58, XBD_V_NOT_OURS);	    /* ICMPv6 */
	with_byte(WRAP_IP6, 53, 3, XBD_V_NOT_OURS);	    /* address */
	with_byte(WRAP_VLAN_IP4, 17, 0x06, XBD_V_NOT_OURS); /* ARP */
	with_byte(WRAP_VLAN_IP4, 16, 0x81, XBD_V_NOT_OURS); /* a second tag */
}

static void ip_fragments_and_options_pass(void **state)
{
	reset();
	with_byte(WRAP_IP4, 14, 0x46, XBD_V_IP_FRAGMENT); /* an option */
	with_byte(WRAP_IP4, 20, 0x20, XBD_V_IP_FRAGMENT); /* more fragments */
	with_byte(WRAP_IP4, 21, 1, XBD_V_IP_FRAGMENT);	  /* offset */
	with_byte(WRAP_IP4, 20, 0x40, XBD_V_STEERED);	  /* do not fragment */
	with_byte(WRAP_IP6, 20, 44, XBD_V_IP_FRAGMENT);
	with_byte(WRAP_IP6, 20, 0, XBD_V_IP_FRAGMENT);
	with_byte(WRAP_IP6, 20, 43, XBD_V_IP_FRAGMENT);
	with_byte(WRAP_VLAN_IP6, 24, 60, XBD_V_IP_FRAGMENT);
}

static void lengths_must_agree(void **state)
{
	reset();
	with_byte(WRAP_IP4, 17, 200, XBD_V_SHORT); /* IP longer than the frame */
	with_byte(WRAP_IP4, 39, 80, XBD_V_SHORT);  /* UDP longer than IP */
	with_byte(WRAP_IP4, 39, 71, XBD_V_SHORT);  /* UDP shorter than a header */
	with_byte(WRAP_IP4, 39, 0, XBD_V_SHORT);
	with_byte(WRAP_IP6, 19, 200, XBD_V_SHORT);
	wrap_seed(WRAP_IP4, "the longest read");
	frame.len += 12; /* padding at the end of a frame */
	expect(XBD_V_STEERED);
}

static void truncated_packets_never_go_up(void **state)
{
	static const char *const names[] = {"an ack with the most further acks",
					    "first of four fragments of a write of one block",
					    "a membership record to accept", "the longest read"};

	reset();
	for (unsigned i = 0; i < 4; i++) {
		node_configure(seed(names[i])->side, UINT32_MAX);
		for (enum wrap how = 0; how < WRAP_END; how++) {
			wrap_seed(how, names[i]);
			for (frame.len--; frame.len >= 14; frame.len--)
				expect(frame.len < wrap_head(how) ? XBD_V_NOT_OURS : XBD_V_SHORT);
		}
	}
}

static void old_epochs_are_fenced_per_shard(void **state)
{
	int notified = 0, dropped = 0;

	reset();
	wrap_seed(WRAP_IP4, "the longest read"); /* shard 7, epoch 3 */
	node_set_fence(7, 3);
	expect(XBD_V_STEERED);
	node_set_fence(8, 9);
	expect(XBD_V_STEERED);
	node_set_fence(7, 4);
	for (int i = 0; i < 2000; i++) {
		int action, v = node_run(&frame, &action);

		assert_true(v == XBD_V_STALE_NOTIFY || v == XBD_V_STALE);
		assert_int_equal(action, action_of(v));
		notified += v == XBD_V_STALE_NOTIFY;
		dropped += v == XBD_V_STALE;
	}
	assert_true(notified >= 1 && notified < dropped);
	wrap_seed(WRAP_IP4, "the question for a promise"); /* not inside an epoch */
	expect(XBD_V_STEERED);
	node_set_fence(7, 0);
	node_set_fence(8, 0);
}

static void stale_packets_are_let_up_once_a_millisecond(void **state)
{
	struct timespec t0, t;
	uint64_t ms;
	int notified = 0;

	reset();
	wrap_seed(WRAP_IP6, "the longest read");
	node_set_fence(7, 4);
	clock_gettime(CLOCK_MONOTONIC, &t0);
	do {
		int action;

		notified += node_run(&frame, &action) == XBD_V_STALE_NOTIFY;
		clock_gettime(CLOCK_MONOTONIC, &t);
		ms = (uint64_t)(t.tv_sec - t0.tv_sec) * 1000 + (uint64_t)t.tv_nsec / 1000000 -
		     (uint64_t)t0.tv_nsec / 1000000;
	} while (ms < 50);
	assert_in_range(notified, 1, ms + 2);
	node_set_fence(7, 0);
}

static void keys_can_be_changed(void **state)
{
	struct xbd_keyring kr = {.live = 2, .use = 1, .key[1] = {{1, 2}}};
	struct xbd_send s = {.type = XBD_T_INFO, .sender = XBD_SLOT_NONE};
	struct codec_iter it;
	struct xbd_hdr h;
	const uint8_t *body;
	uint32_t len;

	reset();
	codec_begin(&it, &s, &kr, 1024);
	assert_true(codec_next(&it, &h, &body, &len));
	wrap(&frame, WRAP_IP4, &h, sizeof(h));
	expect(XBD_V_KEY);
	node_set_keys(&kr);
	expect(XBD_V_STEERED);
	wrap_seed(WRAP_IP4, "the longest read"); /* key 0, not live any more */
	expect(XBD_V_KEY);
	kr.key[1].k[0]++;
	node_set_keys(&kr);
	wrap(&frame, WRAP_IP4, &h, sizeof(h));
	expect(XBD_V_TAG);
}

/* Anybody may ask which keys are known, but that is the daemon's UDP socket's, and rare. */
static void strangers_may_ask_for_keys_once_a_millisecond(void **state)
{
	struct xbd_keyring kr = {.live = 2, .use = 1, .key[1] = {{1, 2}}};
	int passed = 0, refused = 0;

	reset();
	wrap_seed(WRAP_IP4, "the question which keys are known"); /* signed with key 0 */
	expect(XBD_V_STEERED);
	node_set_keys(&kr);
	for (int i = 0; i < 2000; i++) {
		int action, v = node_run(&frame, &action);

		assert_true(v == XBD_V_NO_SOCKET || v == XBD_V_KEY);
		assert_int_equal(action, action_of(v));
		passed += v == XBD_V_NO_SOCKET;
		refused += v == XBD_V_KEY;
	}
	assert_true(passed >= 1 && passed < refused);
	assert_int_equal(node_native(&frame), XBD_V_STEERED);
}

/* Of 16-bit words, as they lie in memory; ends with the pseudo header of UDP over IPv6. */
static uint16_t sum6(const uint8_t *ip)
{
	uint32_t sum = XBD_NTOHS(72) + XBD_NTOHS(XBD_IP_UDP);

	for (uint32_t i = 8; i < 40 + 72; i += 2)
		sum += ip[i] | (uint32_t)ip[i + 1] << 8;
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return (uint16_t)sum;
}

static uint64_t boottime(void)
{
	struct timespec t;

	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* The answer has the addresses of the question in `frame` exchanged, and is what the daemon says.
 */
static void expect_pong(enum wrap how, const struct frame *out, uint64_t idle_min)
{
	uint32_t ip = wrap_ip(how), head = wrap_head(how), addr = head - ip == 28 ? 4 : 16;
	const uint8_t *was = frame.b, *is = out->b;
	struct xbd_key zero = {{0, 0}};
	struct xbd_hdr got, want;

	assert_int_equal(out->len, frame.len);
	assert_memory_equal(is, was + 6, 6);
	assert_memory_equal(is + 6, was, 6);
	assert_memory_equal(is + 12, was + 12, ip - 12); /* EtherType and VLAN tag */
	assert_memory_equal(is + head - 8 - (size_t)2 * addr, was + head - 8 - addr, addr);
	assert_memory_equal(is + head - 8 - addr, was + head - 8 - (size_t)2 * addr, addr);
	assert_memory_equal(is + head - 8, was + head - 6, 2);
	assert_memory_equal(is + head - 6, was + head - 8, 2);
	if (addr == 16)
		assert_int_equal(sum6(is + ip), 0xffff);
	memcpy(&got, is + head, sizeof(got));
	memcpy(&want, was + head, sizeof(want));
	assert_in_range(got.ver2, idle_min, idle_min + 1000000000u);
	xbd_pong(&want, got.ver2, &zero);
	assert_memory_equal(&got, &want, sizeof(want));
	assert_int_equal(xbd_check(&got, 0, XBD_SIDE_CLIENT), XBD_V_ACCEPTED);
}

static void a_ping_is_answered_with_the_time_since_the_daemon_ran(void **state)
{
	static struct frame out;
	int action;

	reset();
	for (enum wrap how = 0; how < WRAP_END; how++) {
		wrap_seed(how, "the question whether a daemon runs");
		node_set_turned(boottime() - 5000000000u);
		assert_int_equal(node_run_out(&frame, &action, &out), XBD_V_PONG);
		assert_int_equal(action, XDP_TX);
		expect_pong(how, &out, 5000000000u);
	}
}

/* As mlx5 hands over frames at a large MTU. A test run keeps at least the Ethernet header. */
static void headers_outside_of_the_linear_part_are_read(void **state)
{
	static const uint32_t linear[] = {14, 20, 42, 65, 66, 100};

	if (!node_set_linear(14)) {
		node_set_linear(0);
		skip();
	}
	for (unsigned i = 0; i < sizeof(linear) / sizeof(linear[0]); i++) {
		node_set_linear(linear[i]);
		a_ping_is_answered_with_the_time_since_the_daemon_ran(state);
		for (enum wrap how = 0; how < WRAP_END; how++) {
			wrap_seed(how, "a write of one block in one packet");
			expect(XBD_V_STEERED);
			frame.b[wrap_head(how) + 63] ^= 1;
			expect(XBD_V_TAG);
		}
		other_traffic_passes(state);
	}
	node_set_linear(0);
}

static void a_daemon_that_runs_answers_itself(void **state)
{
	reset();
	wrap_seed(WRAP_IP4, "the question whether a daemon runs");
	node_set_turned(boottime());
	expect(XBD_V_STEERED);
	node_set_turned(boottime() + 1000000000u); /* on another CPU a moment ago */
	expect(XBD_V_STEERED);
	node_set_turned(boottime() - XBD_HUNG_NS);
	expect(XBD_V_PONG);
}

static void a_ping_that_measures_the_path_does_not_wait_for_the_daemon(void **state)
{
	struct vector v = *seed("the question whether a daemon runs");
	struct xbd_keyring kr;
	struct xbd_hdr h;

	reset();
	vector_keyring(&kr);
	memcpy(&h, v.bytes, sizeof(h));
	h.count = XBD_PING_AT_ONCE;
	h.tag = xbd_siphash56(&kr.key[h.key], (const __u64 *)&h);
	wrap(&frame, WRAP_IP4, &h, sizeof(h));
	node_set_turned(boottime());
	expect(XBD_V_PONG);
}

/* Its program may stay in a dispatcher: the kernel answers then, that the port is unreachable. */
static void nobody_answers_for_a_daemon_that_is_dead(void **state)
{
	reset();
	node_set_socket(false);
	wrap_seed(WRAP_IP4, "the question whether a daemon runs");
	node_set_turned(boottime() - 5000000000u);
	expect(XBD_V_NO_SOCKET);
}

static void a_flood_of_pings_is_not_answered(void **state)
{
	uint64_t from, ns;
	int pongs = 0;

	reset();
	wrap_seed(WRAP_IP4, "the question whether a daemon runs");
	from = boottime();
	do {
		int action, v = node_run(&frame, &action);

		assert_true(v == XBD_V_PONG || v == XBD_V_PING_LIMIT);
		pongs += v == XBD_V_PONG;
		ns = boottime() - from;
	} while (ns < 20000000);
	assert_in_range(pongs, 1, (ns >> XBD_PONG_SHIFT) + 2);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(golden_packets_meet_their_verdicts),
		cmocka_unit_test(a_relayed_write_is_steered_at_head_and_targets),
		cmocka_unit_test(without_a_socket_the_kernel_gets_it),
		cmocka_unit_test(merged_datagrams_go_to_the_kernel),
		cmocka_unit_test(what_is_too_long_for_the_socket_goes_to_the_kernel),
		cmocka_unit_test(other_traffic_passes),
		cmocka_unit_test(ip_fragments_and_options_pass),
		cmocka_unit_test(lengths_must_agree),
		cmocka_unit_test(truncated_packets_never_go_up),
		cmocka_unit_test(old_epochs_are_fenced_per_shard),
		cmocka_unit_test(stale_packets_are_let_up_once_a_millisecond),
		cmocka_unit_test(keys_can_be_changed),
		cmocka_unit_test(strangers_may_ask_for_keys_once_a_millisecond),
		cmocka_unit_test(a_ping_is_answered_with_the_time_since_the_daemon_ran),
		cmocka_unit_test(headers_outside_of_the_linear_part_are_read),
		cmocka_unit_test(a_ping_that_measures_the_path_does_not_wait_for_the_daemon),
		cmocka_unit_test(a_daemon_that_runs_answers_itself),
		cmocka_unit_test(nobody_answers_for_a_daemon_that_is_dead),
		cmocka_unit_test(a_flood_of_pings_is_not_answered),
	};

	return RUN_NODE_TESTS("xdp-node", tests, argc, argv);
}
