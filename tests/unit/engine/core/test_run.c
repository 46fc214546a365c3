/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs of fragments: what forms one, and that nothing wrong gets into one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/crc32c.h"
#include "engine/core/run.h"

#define BLOCKS	4u
#define PACKETS (BLOCKS * FRAG_UNITS)

static const uint32_t lengths[] = {1024, XBD_FRAG_THIRD, 2048, 4096};
static const struct xbd_keyring ring = {.key = {[1] = {{1, 2}}}, .live = 2, .use = 1};
static uint8_t data[BLOCKS][XBD_BLOCK_SIZE], wire[PACKETS][XBD_PACKET_MAX + 1];
static struct xbd_packet packet[PACKETS];

struct outcome {
	unsigned messages, refused;
	uint32_t good; /* blocks, a bit each */
};

static unsigned encode(uint32_t frag_len)
{
	uint32_t crc[BLOCKS];
	struct xbd_send s = {.type = XBD_T_WRITE,
			     .sender = XBD_SLOT_NONE,
			     .count = BLOCKS,
			     .shard = 7,
			     .block = 99,
			     .ver = XBD_VER(3, 5),
			     .body = data,
			     .body_len = sizeof(data),
			     .crc = crc};
	struct codec_iter it;

	for (uint32_t b = 0; b < BLOCKS; b++) {
		for (uint32_t i = 0; i < XBD_BLOCK_SIZE; i++)
			data[b][i] = (uint8_t)((i + b * XBD_BLOCK_SIZE) * 2654435761u >> 24);
		crc[b] = crc32c_block(s.shard, s.block + b, s.ver, data[b]);
	}
	codec_begin(&it, &s, &ring, frag_len);
	for (uint32_t i = 0; i < it.nfrag; i++) {
		memcpy(wire[i], it.header[i], sizeof(struct xbd_hdr));
		memcpy(wire[i] + sizeof(struct xbd_hdr), it.body[i], it.len);
		packet[i] = (struct xbd_packet){.bytes = wire[i],
						.len = sizeof(struct xbd_hdr) + it.len};
	}
	return it.nfrag;
}

/* Returns the blocks that it completes with the right checksum. */
static uint32_t assemble(struct frag_set *have, uint8_t to[][XBD_BLOCK_SIZE],
			 const struct xbd_msg *m)
{
	uint32_t good = 0;

	for (struct run_piece p = {0}; run_next_piece(m, &p);) {
		uint32_t b = p.at.block;

		assert_true(b < BLOCKS && frag_set_add(have, p.at, p.len));
		if (!(have->complete >> b & 1)) {
			run_copy(to[b], m, &p);
		} else if (run_copy_last(to[b], m, &p, m->h.ver)) {
			assert_memory_equal(to[b], data[b], XBD_BLOCK_SIZE);
			good |= 1u << b;
		}
	}
	return good;
}

static struct outcome receive(unsigned count)
{
	uint8_t blocks[BLOCKS][XBD_BLOCK_SIZE] = {{0}};
	struct frag_set have = {0};
	struct outcome o = {0};
	struct run_reader r;
	struct xbd_msg m;

	for (run_begin(&r, packet, count, &ring); r.at < count; o.messages++) {
		if (run_next(&r, &m, XBD_SIDE_STORE) == XBD_V_ACCEPTED)
			o.good |= assemble(&have, blocks, &m);
		else
			o.refused++;
	}
	return o;
}

static void an_operation_is_one_message_for_each_sender(void **state)
{
	for (unsigned k = 0; k < 4; k++) {
		unsigned n = encode(lengths[k]);

		for (unsigned i = 0; i < n; i++) {
			struct outcome o = receive(n);

			assert_int_equal(o.messages, i ? 2 : 1);
			assert_int_equal(o.good, 0xf);
			packet[i].source = &ring;
		}
	}
}

static void a_lost_fragment_costs_only_its_block(void **state)
{
	for (unsigned k = 0; k < 4; k++)
		for (unsigned i = 0, n; i < (n = encode(lengths[k])); i++) {
			memmove(packet + i, packet + i + 1, (n - i - 1) * sizeof(*packet));
			assert_int_equal(receive(n - 1).good, 0xf ^ 1u << i * BLOCKS / n);
		}
}

static void a_changed_header_is_refused_wherever_it_is_in_a_run(void **state)
{
	for (unsigned k = 0; k < 4; k++)
		for (unsigned i = 0, n = encode(lengths[k]); i < n; i++) {
			bool starts_block = i % (n / BLOCKS) == 0;

			for (unsigned bit = 0; bit < 8 * (starts_block ? 64u : 56u); bit++) {
				struct outcome o;

				wire[i][bit / 8] ^= (uint8_t)(1u << bit % 8);
				o = receive(n);
				wire[i][bit / 8] ^= (uint8_t)(1u << bit % 8);
				assert_int_equal(o.refused, 1);
				assert_int_equal(o.good, 0xf ^ 1u << i * BLOCKS / n);
			}
		}
}

static void the_checksum_covers_every_byte_that_is_copied(void **state)
{
	for (unsigned k = 0; k < 4; k++)
		for (unsigned i = 0, n = encode(lengths[k]); i < n / BLOCKS; i++) {
			unsigned overlap = lengths[k] == XBD_FRAG_THIRD && i == 1 ? 8 : 0;

			for (unsigned at = 64; at < packet[i].len - overlap; at++) {
				wire[i][at] ^= 1;
				assert_int_equal(receive(n).good, 0xe);
				wire[i][at] ^= 1;
			}
		}
}

static void fragments_may_lie_in_two_buffers(void **state)
{
	static uint8_t rest[PACKETS][512];

	for (unsigned k = 0; k < 4; k++)
		for (unsigned i = 0, n = encode(lengths[k]); i < n; i++) {
			packet[i].first = packet[i].len - 512;
			packet[i].rest = memcpy(rest[i], wire[i] + packet[i].first, 512);
			memset(wire[i] + packet[i].first, 0, 512);
			assert_int_equal(receive(n).good, 0xf);
		}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_operation_is_one_message_for_each_sender),
		cmocka_unit_test(a_lost_fragment_costs_only_its_block),
		cmocka_unit_test(a_changed_header_is_refused_wherever_it_is_in_a_run),
		cmocka_unit_test(the_checksum_covers_every_byte_that_is_copied),
		cmocka_unit_test(fragments_may_lie_in_two_buffers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
