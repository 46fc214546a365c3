/* SPDX-License-Identifier: BSD-2-Clause */
/* Whose packets xdp_node steers: the maps `sources` and `flows`. Argument: the golden packets. */
#include <sched.h>

#include "kern/parse.h"
#include "sys/net/af_xdp/node_maps.h"
#include "node_seeds.h"

#define START 1000000000ull

static struct node_maps maps;

static void allow(const char *text)
{
	struct nets nets;

	reset();
	node_set_turned(START);
	assert_int_equal(node_maps_of_object(&maps, node_gate()), 0);
	assert_int_equal(nets_parse(text, &nets, NULL, 0), 0);
	assert_int_equal(node_maps_set_sources(&maps, 0, &nets), 0);
}

/* Enters the flow of `frame`; NULL removes it. */
static void set_flow(struct xbd_flow *flow)
{
	struct xbd_cursor c = {frame.b, frame.b + frame.len};
	struct peer_key from = {0};
	struct xbd_frame f;

	assert_int_equal(xbd_parse(&c, &f), XBD_V_ACCEPTED);
	memcpy(&from.addr, &f.src, sizeof(from.addr));
	from.port = f.src_port;
	if (flow)
		flow->to = f.dst;
	node_maps_set_flow(&maps, 0, &from, flow);
}

static void a_flow_is_steered_while_its_samples_reach_the_daemon(void **state)
{
	for (enum wrap how = 0; how < WRAP_END; how++) {
		allow("");
		wrap_seed(how, "the longest read");
		expect(XBD_V_FIREWALL);
		set_flow(&(struct xbd_flow){.admitted_ns = START});
		expect(XBD_V_STEERED);
		for (unsigned i = 1; i <= XBD_FLOW_SAMPLES; i++) {
			node_set_turned(START + (uint64_t)i * XBD_FLOW_RENEW_NS);
			expect(XBD_V_FIREWALL);
			expect(i < XBD_FLOW_SAMPLES ? XBD_V_STEERED : XBD_V_FIREWALL);
		}
		set_flow(&(struct xbd_flow){.admitted_ns = 100 * START});
		expect(XBD_V_STEERED);
		frame.b[wrap_head(how) - 7] ^= 1; /* another source port */
		expect(XBD_V_FIREWALL);
		frame.b[wrap_head(how) - 7] ^= 1;
		set_flow(NULL);
	}
}

/* Fragment k of the golden write, with the right tag or a wrong one. */
static void wrap_fragment(enum wrap how, uint8_t k, bool authentic)
{
	struct vector v = *seed("first of four fragments of a write of one block");
	struct xbd_keyring kr;
	struct xbd_hdr h;

	vector_keyring(&kr);
	memcpy(&h, v.bytes, sizeof(h));
	h.frag = k;
	h.tag = xbd_siphash56(&kr.key[h.key], (const __u64 *)&h) + !authentic;
	memcpy(v.bytes, &h, sizeof(h));
	wrap(&frame, how, v.bytes, v.len);
}

static void expect_fragment(enum wrap how, uint8_t k, bool authentic, int verdict)
{
	wrap_fragment(how, k, authentic);
	expect(verdict);
}

static void stay_on_this_cpu(void)
{
	cpu_set_t here;

	CPU_ZERO(&here);
	CPU_SET(sched_getcpu(), &here);
	assert_int_equal(sched_setaffinity(0, sizeof(here), &here), 0);
}

/* A wrong tag shows whether XDP has checked it. */
static void only_the_next_fragment_is_steered_unchecked(void **state)
{
	int action;

	stay_on_this_cpu();
	for (enum wrap how = 0; how < WRAP_END; how++) {
		uint32_t head = wrap_head(how), addresses = head - 8 - (head > 60 ? 32 : 8);

		allow("");
		expect_fragment(how, 0, true, XBD_V_FIREWALL);
		expect_fragment(how, 1, false, XBD_V_TAG);
		set_flow(&(struct xbd_flow){.admitted_ns = START});
		for (uint8_t k = 0; k < 4; k++)
			expect_fragment(how, k, !k, XBD_V_STEERED);
		expect_fragment(how, 4, false, XBD_V_FRAGMENT);
		expect_fragment(how, 0, true, XBD_V_STEERED);
		expect_fragment(how, 2, false, XBD_V_TAG);
		expect_fragment(how, 1, false, XBD_V_TAG);
		for (uint32_t at = addresses; at < head + offsetof(struct xbd_hdr, tag); at++) {
			uint32_t crc = head + offsetof(struct xbd_hdr, crc);
			bool is_checksum =
				at == head - 2 || at == head - 1 || (at >= crc && at < crc + 4);

			if (is_checksum)
				continue;
			expect_fragment(how, 0, true, XBD_V_STEERED);
			wrap_fragment(how, 1, false);
			frame.b[at] ^= 2;
			assert_int_not_equal(node_run(&frame, &action), XBD_V_STEERED);
		}
		wrap_fragment(how, 0, true);
		set_flow(NULL);
	}
}

static void compare_after_first(enum wrap how, struct vector v, uint32_t bit, bool signs)
{
	struct xbd_keyring kr;
	struct xbd_hdr h;
	int action;

	wrap(&frame, how, v.bytes, v.len);
	expect(XBD_V_STEERED);
	vector_keyring(&kr);
	v.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
	memcpy(&h, v.bytes, sizeof(h));
	if (signs)
		h.tag = xbd_siphash56(&kr.key[h.key % XBD_KEYS], (const __u64 *)&h);
	memcpy(v.bytes, &h, sizeof(h));
	wrap(&frame, how, v.bytes, v.len);
	assert_int_equal(node_run(&frame, &action) == XBD_V_STEERED,
			 node_native(&frame) == XBD_V_STEERED);
}

static void a_request_after_a_similar_one_is_authenticated_validated_and_fenced(void **state)
{
	static const char *const names[] = {"the longest read",
					    "a write of one block in one packet"};

	stay_on_this_cpu();
	for (unsigned i = 0; i < 2 * WRAP_END; i++) {
		struct vector v = *seed(names[i % 2]);
		struct xbd_hdr h;

		allow("");
		memcpy(&h, v.bytes, sizeof(h));
		node_set_fence(h.shard, XBD_VER_EPOCH(h.ver));
		wrap(&frame, i / 2, v.bytes, v.len);
		set_flow(&(struct xbd_flow){.admitted_ns = START});
		for (uint32_t bit = 0; bit < 8 * sizeof(h); bit++) {
			compare_after_first(i / 2, v, bit, true);
			compare_after_first(i / 2, v, bit, false);
		}
		set_flow(NULL);
		node_set_fence(h.shard, 0);
	}
}

static void expect_sources(const char *text, int ip4, int ip6)
{
	allow(text);
	wrap_seed(WRAP_IP4, "the longest read");
	expect(ip4);
	wrap_seed(WRAP_IP6, "the longest read");
	expect(ip6);
}

static void sources_that_are_not_allowed_are_dropped(void **state)
{
	expect_sources("10.77.0.0/30, fd77::/64", XBD_V_FIREWALL, XBD_V_FIREWALL);
	expect_sources("10.77.0.2/31, fd77::2", XBD_V_SOURCE, XBD_V_SOURCE);
	expect_sources("10.77.0.1", XBD_V_FIREWALL, XBD_V_SOURCE);
	expect_sources("0.0.0.0/0", XBD_V_FIREWALL, XBD_V_SOURCE);
	expect_sources("::/0", XBD_V_SOURCE, XBD_V_FIREWALL);
	wrap_seed(WRAP_IP4, "the question whether a daemon runs");
	expect(XBD_V_SOURCE);
}

static void an_ungated_daemon_ignores_the_sources_of_its_predecessor(void **state)
{
	expect_sources("192.0.2.1", XBD_V_SOURCE, XBD_V_SOURCE);
	node_configure(XBD_SIDE_STORE, XBD_LEN_ANY);
	expect(XBD_V_STEERED);
}

static void the_answer_for_a_hung_daemon_goes_to_the_next_hop(void **state)
{
	struct xbd_flow flow = {.admitted_ns = START, .next_hop = {2, 0, 0, 0, 0, 9}, .routed = 1};
	static struct frame out;
	int action;

	allow("");
	wrap_seed(WRAP_IP4, "the question whether a daemon runs");
	set_flow(&flow);
	assert_int_equal(node_run_out(&frame, &action, &out), XBD_V_PONG);
	assert_memory_equal(out.b, flow.next_hop, sizeof(flow.next_hop));
	flow.routed = 0;
	set_flow(&flow);
	expect(XBD_V_STEERED);
	set_flow(NULL);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_flow_is_steered_while_its_samples_reach_the_daemon),
		cmocka_unit_test(only_the_next_fragment_is_steered_unchecked),
		cmocka_unit_test(
			a_request_after_a_similar_one_is_authenticated_validated_and_fenced),
		cmocka_unit_test(sources_that_are_not_allowed_are_dropped),
		cmocka_unit_test(an_ungated_daemon_ignores_the_sources_of_its_predecessor),
		cmocka_unit_test(the_answer_for_a_hung_daemon_goes_to_the_next_hop),
	};

	node_maps_init(&maps);
	return RUN_NODE_TESTS("xdp-node-gate", tests, argc, argv);
}
