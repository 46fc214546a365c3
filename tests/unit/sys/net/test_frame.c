/* SPDX-License-Identifier: BSD-2-Clause */
/* Frames for AF_XDP have the UDP checksum of RFC 768, without which GRO merges none of them. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "sys/net/af_xdp/frame.h"

#define BODY_MAX 4112u
#define UDP_HEAD 8u

static uint32_t add_bytes(uint32_t sum, const uint8_t *bytes, uint32_t len)
{
	for (uint32_t i = 0; i < len; i++)
		sum += i % 2 ? bytes[i] : bytes[i] * 256u;
	return sum;
}

static void check_frame(const struct peer *to, const uint8_t *data, uint32_t len, uint32_t first)
{
	uint32_t udp_len = UDP_HEAD + (uint32_t)sizeof(struct xbd_hdr) + len, sum;
	uint32_t skip = peer_key_is_ipv4(&to->key) ? 12 : 0;
	uint8_t frame[FRAME_MAX], next[BODY_MAX], *udp;
	struct frame_head head = {};

	frame_build(&head, to, htons(7117), len);
	frame_fill(&(struct frame_place){frame, next, first, len - first}, &head, data,
		   data + sizeof(struct xbd_hdr));
	udp = frame + head.len - UDP_HEAD;
	memcpy(udp + udp_len - (len - first), next, len - first);
	assert_memory_equal(udp + UDP_HEAD, data, udp_len - UDP_HEAD);

	sum = add_bytes(IPPROTO_UDP + udp_len, udp, udp_len);
	sum = add_bytes(sum, to->link.local.s6_addr + skip, 16 - skip);
	sum = add_bytes(sum, to->key.addr.s6_addr + skip, 16 - skip);
	assert_int_equal(sum % 0xffff, 0);
	assert_true(udp[6] || udp[7]);
}

static void check_lengths(const char *local, const char *remote)
{
	struct peer to = {.key.port = htons(40000), .link.known = true};
	uint8_t data[sizeof(struct xbd_hdr) + BODY_MAX + 1];

	assert_int_equal(inet_pton(AF_INET6, local, &to.link.local), 1);
	assert_int_equal(inet_pton(AF_INET6, remote, &to.key.addr), 1);
	for (uint32_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i * i / 7);
	for (uint32_t len = 0; len <= BODY_MAX; len++) {
		to.link.tagged = len % 3 == 0;
		check_frame(&to, data + len % 2, len, len);
		check_frame(&to, data, len, len / 4 * 2);
	}
	memset(data, 0xff, sizeof(data));
	for (uint32_t word = 0; word <= 0xffff; word++) { /* one of them sums to zero */
		memcpy(data, &(uint16_t){(uint16_t)word}, 2);
		check_frame(&to, data, 256, 256);
	}
}

static void ipv4_frames_have_a_udp_checksum(void **state)
{
	check_lengths("::ffff:10.0.0.1", "::ffff:192.168.255.254");
}

static void ipv6_frames_have_a_udp_checksum(void **state)
{
	check_lengths("fd00::1", "fd12:ffff:ffff::fffe");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ipv4_frames_have_a_udp_checksum),
		cmocka_unit_test(ipv6_frames_have_a_udp_checksum),
	};

	return cmocka_run_group_tests_name("frames", tests, NULL, NULL);
}
