/* SPDX-License-Identifier: BSD-2-Clause */
/* Hands the queued sends to the kernel, and handles those that it refuses. */
#include <errno.h>
#include <string.h>

#include "base/probe.h"
#include "sys/net/udp/udp_private.h"

#define FULL_BATCH 64u /* packets: about one GSO send */

/* All packets that are queued leave. */
XBD_PROBE_DEFINE(net_leave);

static void count_sent(struct udp *u, const struct mmsghdr *m)
{
	u->count->tx_packets += udp_count_packets(&m->msg_hdr);
	u->count->tx_bytes += m->msg_len;
}

/* Send the packets of a message one by one, since the path or device cannot segment. */
static void send_singly(struct udp *u, const struct msghdr *m)
{
	const struct udp_control *control = m->msg_control;
	bool bare = m->msg_iovlen == 1;

	for (size_t i = 0; i < udp_count_packets(m); i++) {
		struct iovec header = {(struct xbd_hdr *)m->msg_iov->iov_base + (bare ? i : 0),
				       sizeof(struct xbd_hdr)};
		struct msghdr one = {.msg_name = m->msg_name,
				     .msg_namelen = m->msg_namelen,
				     .msg_iov = bare ? &header : m->msg_iov + 2 * i,
				     .msg_iovlen = bare ? 1 : 2,
				     .msg_control = m->msg_control,
				     .msg_controllen = control->source_len};
		ssize_t n = sendmsg(u->fd[control->socket], &one, MSG_NOSIGNAL);

		u->count->tx_calls++;
		if (n < 0) {
			u->count->tx_dropped++;
			continue;
		}
		u->count->tx_packets++;
		u->count->tx_bytes += (uint64_t)n;
	}
}

/* Is the message for several replicas? */
static bool is_shared(const struct msghdr *m)
{
	const struct xbd_hdr *h = m->msg_iov->iov_base;

	return h->type == XBD_T_WRITE && h->ver2;
}

/* Of the messages from `at` on, how many leave by the same socket? */
static unsigned count_alike(const struct udp *u, unsigned at)
{
	unsigned end = u->sockets > 1 ? at + 1 : u->tx.nmsgs;

	while (end < u->tx.nmsgs && u->tx.control[end].socket == u->tx.control[at].socket)
		end++;
	return end - at;
}

/* The kernel has refused the first unsent message. Returns how many messages are dealt with. */
static unsigned handle_refusal(struct udp *u, unsigned at, int err)
{
	const struct msghdr *m = &u->tx.msg[at].msg_hdr;
	bool plain = m->msg_controllen == u->tx.control[at].source_len;

	if (err == EINTR)
		return 0;
	if (err == EAGAIN || err == EWOULDBLOCK) {
		/* congested for longer than we wait: the receivers will ask again */
		for (unsigned i = at, end = at + count_alike(u, at); i < end; i++)
			u->count->tx_dropped += udp_count_packets(&u->tx.msg[i].msg_hdr);
		return count_alike(u, at);
	}
	if (!plain && (err == EIO || err == EINVAL || err == EMSGSIZE)) {
		if (err == EIO) {
			u->tx.gso = false;
			u->tx.gso_refused = true;
		} else if (is_shared(m)) { /* too long for the path: only fragments of it arrive */
			u->tx.shared_refused = true;
		}
		send_singly(u, m);
		return 1;
	}
	if (err == EPERM)
		u->ops->refused(u->ctx, m->msg_name);
	u->count->tx_dropped += udp_count_packets(m);
	return 1;
}

void udp_flush_messages(struct udp *u)
{
	struct udp_tx *tx = &u->tx;
	unsigned at = 0;

	if (tx->nmsgs)
		XBD_PROBE(net_leave);
	while (at < tx->nmsgs) {
		int n = sendmmsg(u->fd[tx->control[at].socket], tx->msg + at, count_alike(u, at),
				 MSG_NOSIGNAL);

		u->count->tx_calls++;
		if (n <= 0) {
			at += handle_refusal(u, at, errno);
			continue;
		}
		for (int i = 0; i < n; i++)
			count_sent(u, &tx->msg[at + (unsigned)i]);
		at += (unsigned)n;
	}
	tx->nmsgs = tx->lane[0].end = tx->lane[1].end = 0;
}

void udp_flush(struct udp *u)
{
	if (u->tx.nmsgs)
		udp_flush_messages(u);
	u->tx.nhdrs = u->tx.lane[0].niov = u->tx.lane[1].niov = 0;
	u->tx.used = 0;
}

static bool is_within(const void *p, const void *start, size_t bytes)
{
	return (uintptr_t)p - (uintptr_t)start < bytes;
}

static bool copy_if_borrowed(struct udp *u, struct iovec *v)
{
	size_t bytes = (v->iov_len + 63u) & ~63u;
	struct udp_tx *tx = &u->tx;

	if (is_within(v->iov_base, tx->hdr, sizeof(tx->hdr)) ||
	    is_within(v->iov_base, tx->arena, UDP_ARENA))
		return true;
	if (tx->used + bytes > UDP_ARENA)
		return false;
	v->iov_base = memcpy(tx->arena + tx->used, v->iov_base, v->iov_len);
	tx->used += bytes;
	u->count->copied_bytes += v->iov_len;
	return true;
}

bool udp_defer_flush(struct udp *u)
{
	if (u->tx.nhdrs >= FULL_BATCH)
		return false;
	for (struct udp_lane *lane = u->tx.lane; lane < u->tx.lane + 2; lane++)
		for (unsigned i = 0; i < lane->niov; i++)
			if (!copy_if_borrowed(u, &lane->iov[i]))
				return false;
	return true;
}
