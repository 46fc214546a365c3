/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/trial/exchange.h"

#include <poll.h>
#include <string.h>

#include "base/minmax.h"
#include "sys/io/clock.h"
#include "sys/net/af_xdp/frame.h"
#include "sys/net/padding.h"
#include "proto/pong.h"

#define BURST	   8u
#define TIMEOUT_MS 400 /* links have a round-trip time of at most 200 ms */
#define SILENT_MAX 2u  /* bursts */
#define DRAIN_MAX  (1u << 20)

/* The PINGs that are in flight. */
struct burst {
	struct exchange *e;
	struct tally *tally;
	uint64_t first; /* stamp */
	uint32_t len, replies;
};

bool exchange_send(struct exchange *e, uint32_t len, bool by_xdp)
{
	const struct xbd_send s = {.type = XBD_T_PING,
				   .sender = XBD_SLOT_NONE,
				   .ver = XBD_PING_TRIAL,
				   .stamp = ++e->stamp,
				   .body = padding_get(),
				   .body_len = len};
	struct {
		struct xbd_hdr h;
		uint8_t body[XBD_FRAG_MAX + sizeof(struct xbd_seal)];
	} packet;
	struct net_counters unused = {0};
	struct frame_head head = {0};
	struct codec_iter it;
	const uint8_t *body;

	codec_begin(&it, &s, e->keys, XBD_FRAG_MIN);
	if (!codec_next(&it, &packet.h, &body, &len))
		return false;
	if (!xbd_seal_len(&packet.h))
		memcpy(packet.body, body, len);
	else if (seal_body(e->sealer, e->keys, &packet.h, it.crc, body, packet.body))
		return false;
	len += xbd_seal_len(&packet.h);
	if (!by_xdp)
		return sendto(e->socket, &packet, sizeof(packet.h) + len, 0,
			      (const struct sockaddr *)&e->node.sa, e->node.sa_len) >= 0;
	if (!xskq_room(e->xsk, 1, len, &unused))
		return false;
	frame_build(&head, &e->node, e->port, len);
	xskq_send(e->xsk, &head, &(const void *){&packet.h}, &(const uint8_t *){packet.body}, 1,
		  len);
	xskq_flush(e->xsk, &unused);
	return true;
}

/* XDP has checked the header of a frame, so whatever is wrong with it now is damage. */
static void take_reply(struct burst *b, uint8_t *packet, uint32_t len, bool by_xdp)
{
	struct xbd_msg m;
	bool is_valid =
		codec_decode(&m, packet, len, b->e->keys, XBD_SIDE_CLIENT) == XBD_V_ACCEPTED;

	if (is_valid ? m.h.type != XBD_T_PONG || m.h.ver != XBD_PING_TRIAL || m.h.stamp < b->first
		     : !by_xdp)
		return;
	b->replies++;
	b->tally->by_xdp += by_xdp;
	if (!is_valid || m.h.len != b->len ||
	    seal_open(b->e->sealer, b->e->keys, &m) != XBD_V_ACCEPTED || !padding_is_intact(&m))
		b->tally->damaged_in++;
	else if (m.h.count & XBD_PONG_DAMAGED)
		b->tally->damaged_out++;
}

static void take_frames(void *ctx, struct xbd_packet *frames, unsigned count, uint32_t copied)
{
	struct frame_source sources[XSK_BATCH];
	struct burst *b = ctx;
	unsigned left = frame_parse(frames, count, 0, &(struct peer_link){.known = true}, sources);

	b->replies += count - left;
	b->tally->damaged_in += count - left;
	for (const struct xbd_packet *p = frames; p < frames + left; p++) {
		_Alignas(8) uint8_t whole[XBD_PACKET_MAX];
		uint32_t len = (uint32_t)min_u64(p->len, sizeof(whole));
		uint32_t first = p->rest ? (uint32_t)min_u64(p->first, len) : len;

		memcpy(whole, p->bytes, first);
		if (p->rest)
			memcpy(whole + first, p->rest, len - first);
		b->e->node.link = ((const struct frame_source *)p->source)->link;
		take_reply(b, whole, len, true);
	}
}

static void receive(struct burst *b, int timeout_ms)
{
	struct exchange *e = b->e;
	struct pollfd p[2] = {{.fd = e->socket, .events = POLLIN},
			      {.fd = e->xsk ? xskq_fd(e->xsk) : -1, .events = POLLIN}};
	_Alignas(8) uint8_t packet[XBD_PACKET_MAX];
	ssize_t len;

	if (poll(p, 2, timeout_ms) <= 0)
		return;
	if (p[1].revents)
		(void)xskq_receive(e->xsk, DRAIN_MAX, take_frames, b);
	while (p[0].revents && (len = recv(e->socket, packet, sizeof(packet), MSG_DONTWAIT)) >= 0)
		take_reply(b, packet, (uint32_t)len, false);
}

void exchange_run(struct exchange *e, uint32_t len, bool by_xdp, uint32_t count, struct tally *t)
{
	for (uint32_t silent = 0; count && silent < SILENT_MAX;) {
		struct burst b = {.e = e, .tally = t, .first = e->stamp + 1, .len = len};
		uint32_t n = (uint32_t)min_u64(count, BURST), sent = 0;
		int64_t end, now;

		for (uint32_t i = 0; i < n; i++)
			sent += exchange_send(e, len, by_xdp);
		end = clock_now_ms() + TIMEOUT_MS;
		while (b.replies < sent && (now = clock_now_ms()) < end)
			receive(&b, (int)(end - now));
		t->sent += n;
		t->lost += n - (uint32_t)min_u64(b.replies, n);
		silent = b.replies ? 0 : silent + 1;
		count -= n;
	}
}

void exchange_drain(struct exchange *e)
{
	struct tally unused = {0};

	receive(&(struct burst){.e = e, .tally = &unused, .first = UINT64_MAX}, 0);
}
