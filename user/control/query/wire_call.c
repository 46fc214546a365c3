/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/wire_call.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/guard.h"
#include "base/uuid.h"
#include "sys/config/uuid.h"
#include "control/meta/lock.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/keys/seal.h"

#define RESEND_MIN_MS 50
#define RESEND_MAX_MS 500
#define REFUSALS_MAX  3 /* "port unreachable" so often: nobody is there */

struct keys {
	const struct xbd_keyring *ring;
	struct sealer *sealer;
};

static socklen_t length_of(const struct sockaddr_storage *addr)
{
	return addr->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6)
					   : sizeof(struct sockaddr_in);
}

static void fail_socket(struct wire_call *c, int err)
{
	c->err = system_error(err);
	if (c->err != err)
		c->why = xbd_strerror(err);
}

/* A socket with a new port, or a negative errno. */
static int connect_to(const struct sockaddr_storage *addr)
{
	int fd = socket(addr->ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), err;

	if (fd >= 0 && !connect(fd, (const struct sockaddr *)addr, length_of(addr)))
		return fd;
	err = -errno;
	if (fd >= 0)
		close(fd);
	return err;
}

/* Without a route to the first address, an unconnected socket stands in until a probe has a reply.
 */
static int open_first(const struct wire_call *c)
{
	int fd = connect_to(&c->addr);

	if (fd >= 0 || !*c->more)
		return fd;
	fd = socket(c->addr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	return fd < 0 ? -errno : fd;
}

/*
 * Calls to one address share a socket, which the first of them owns: a node keeps an entry for each
 * source port, and ignores new ones while its table is full.
 */
static void start_call(struct wire_call *c, struct wire_call *first, uint64_t id)
{
	socklen_t len = length_of(&c->addr);

	memset(c->probe_fd, -1, sizeof(c->probe_fd));
	c->is_heard = false;
	c->send.sender = XBD_SLOT_NONE;
	c->send.stamp = id & XBD_STAMP_MASK;
	c->refusals = c->sends = 0;
	c->err = -EINPROGRESS;
	while (first < c && (first->err != -EINPROGRESS || memcmp(&first->addr, &c->addr, len)))
		first++;
	c->owns_fd = first == c;
	c->fd = first->fd;
	if (!c->owns_fd)
		return;
	c->fd = open_first(c);
	if (c->fd < 0)
		fail_socket(c, c->fd);
}

static bool is_waiting(const struct wire_call *c)
{
	return c->err == -EINPROGRESS;
}

/* It counts for all calls of the socket, but only once per round. */
static void note_refusal(struct wire_call *calls, unsigned n, int fd)
{
	for (struct wire_call *c = calls; c < calls + n; c++)
		if (c->fd == fd && is_waiting(c) && c->refusals < c->sends &&
		    ++c->refusals >= REFUSALS_MAX)
			c->err = -ECONNREFUSED;
}

/* Header and body into pkt. */
static int pack_packet(const struct keys *k, struct codec_iter *it, const struct xbd_hdr *h,
		       const uint8_t *body, uint8_t *pkt, size_t *len)
{
	XBD_ASSERT(h->len <= XBD_CONTROL_MAX);
	memcpy(pkt, h, sizeof(*h));
	*len = sizeof(*h) + h->len + xbd_seal_len(h);
	if (xbd_seal_len(h))
		return seal_body(k->sealer, k->ring, h, it->crc, body, pkt + sizeof(*h));
	if (h->len)
		memcpy(pkt + sizeof(*h), body, h->len);
	return 0;
}

/* False = the socket has reported a refusal. */
static bool send_question(struct wire_call *c, const struct keys *k)
{
	uint8_t pkt[XBD_PACKET_MAX];
	struct codec_iter it;
	struct xbd_hdr h;
	const uint8_t *body;
	uint32_t body_len;
	size_t len;

	codec_begin(&it, &c->send, k->ring, XBD_FRAG_MIN);
	while (codec_next(&it, &h, &body, &body_len)) {
		c->err = pack_packet(k, &it, &h, body, pkt, &len) ? -EIO : c->err;
		if (!is_waiting(c) || send(c->fd, pkt, len, 0) >= 0)
			continue;
		if (errno == ECONNREFUSED)
			return false;
		if (errno != EAGAIN && errno != ENOBUFS && errno != EINTR && !*c->more)
			fail_socket(c, -errno);
	}
	return true;
}

static void take_answer(struct wire_call *c, const struct xbd_msg *m, uint8_t key)
{
	if (m->h.key != key || m->h.type != c->answer ||
	    (m->h.stamp & XBD_STAMP_MASK) != c->send.stamp || m->h.shard != c->send.shard)
		return;
	if (m->body_len) /* the members of the union */
		memcpy(c->book, m->body, min_u64(m->body_len, sizeof(c->book)));
	c->count = m->h.count;
	c->flags = m->h.flags;
	c->block = m->h.block;
	c->status = XBD_STATUS(m->h.stamp);
	c->ver2 = m->h.ver2;
	c->commit = m->h.commit;
	c->err = 0;
	if (c->answer == XBD_T_INFO_R && GUARD(NODE_VERSION, xbd_info_is_too_old(&c->info)))
		c->err = -EOPNOTSUPP;
}

/* False = nothing is left to read; errno says why. m->h.type is 0 after an invalid packet. */
static bool receive_packet(int fd, const struct keys *k, uint8_t *pkt, struct xbd_msg *m)
{
	ssize_t n = recv(fd, pkt, XBD_PACKET_MAX, 0);

	if (n >= 0 &&
	    (codec_decode(m, pkt, (size_t)n, k->ring, XBD_SIDE_CLIENT) != XBD_V_ACCEPTED ||
	     seal_open(k->sealer, k->ring, m) != XBD_V_ACCEPTED))
		m->h.type = 0;
	return n >= 0;
}

static void close_probes(struct wire_call *c)
{
	for (unsigned i = 0; i < WIRE_PROBES; i++)
		if (c->probe_fd[i] >= 0)
			close(c->probe_fd[i]);
	memset(c->probe_fd, -1, sizeof(c->probe_fd));
}

/* INFO, because the call itself may be slow or costly. */
static void send_probe(const struct wire_call *c, int fd, const struct keys *k)
{
	struct wire_call probe = {.fd = fd,
				  .err = -EINPROGRESS,
				  .send = {.type = XBD_T_INFO,
					   .sender = XBD_SLOT_NONE,
					   .ver2 = XBD_INFO_OPENING,
					   .stamp = ~c->send.stamp & XBD_STAMP_MASK}};

	(void)send_question(&probe, k);
}

/* The socket in use comes first, so that it stays if it works. */
static void try_other_paths(struct wire_call *c, const struct keys *k)
{
	struct addresses all;

	close_probes(c);
	if (!c->owns_fd || !is_waiting(c) || c->is_heard || (c->refusals && !*c->more))
		return;
	addresses_join(&all, &c->addr, uuid_zero(&c->store) ? "" : c->more);
	send_probe(c, c->fd, k);
	for (unsigned i = 0; i < WIRE_PROBES; i++) {
		c->probe_address[i] = (uint8_t)(i % all.n);
		c->probe_fd[i] = connect_to(&all.at[i % all.n]);
		if (c->probe_fd[i] >= 0)
			send_probe(c, c->probe_fd[i], k);
	}
}

/* If the node has replied to probe `i`, all calls of the socket move there. */
static void receive_probe(struct wire_call *calls, unsigned n, struct wire_call *owner, unsigned i,
			  const struct keys *k)
{
	int old = owner->fd, fd = owner->probe_fd[i];
	uint8_t pkt[XBD_PACKET_MAX];
	struct xbd_info info;
	struct xbd_msg m;

	if (!receive_packet(fd, k, pkt, &m) || owner->is_heard || m.h.type != XBD_T_INFO_R ||
	    (m.h.stamp & XBD_STAMP_MASK) != (~owner->send.stamp & XBD_STAMP_MASK))
		return;
	codec_copy_body(&info, &m);
	if (owner->probe_address[i] && !uuid_equal(&info.store, &owner->store))
		return;
	owner->is_heard = true;
	owner->probe_fd[i] = old;
	for (struct wire_call *c = calls; c < calls + n; c++) {
		if (c->fd != old)
			continue;
		c->fd = fd;
		c->refusals = 0;
		if (is_waiting(c))
			(void)send_question(c, k);
	}
}

static void receive_answers(struct wire_call *calls, unsigned count, int fd, const struct keys *k)
{
	uint8_t pkt[XBD_PACKET_MAX];
	struct xbd_msg m;

	for (unsigned packets = 0; packets < WIRE_CALLS_MAX; packets++) {
		if (!receive_packet(fd, k, pkt, &m)) {
			if (errno == ECONNREFUSED)
				note_refusal(calls, count, fd);
			return;
		}
		for (struct wire_call *c = calls; m.h.type && c < calls + count; c++) {
			c->is_heard |= c->fd == fd;
			if (c->fd == fd && is_waiting(c))
				take_answer(c, &m, k->ring->use);
		}
	}
}

/* Wait for answers to any call until `until_ms`; returns how many calls still wait. */
static unsigned await_answers(struct wire_call *calls, unsigned n, const struct keys *k,
			      int64_t until_ms)
{
	struct pollfd p[WIRE_CALLS_MAX * (1 + WIRE_PROBES)];
	unsigned left = 1;

	while (left) {
		int64_t ms = until_ms - clock_now_ms();
		unsigned count = n;

		left = 0;
		for (unsigned i = 0; i < n * WIRE_PROBES; i++) {
			int fd = calls[i / WIRE_PROBES].probe_fd[i % WIRE_PROBES];

			p[n + i] = (struct pollfd){.fd = fd < 0 ? -1 : fd, .events = POLLIN};
			count = fd < 0 ? count : n + i + 1;
		}
		for (unsigned i = 0; i < n; i++) {
			p[i] = (struct pollfd){.fd = is_waiting(&calls[i]) ? calls[i].fd : -1,
					       .events = POLLIN};
			left += is_waiting(&calls[i]);
		}
		if (!left || ms <= 0 || poll(p, count, (int)ms) == 0)
			break;
		for (unsigned i = 0; i < n; i++)
			if (p[i].fd >= 0 && p[i].revents && is_waiting(&calls[i]))
				receive_answers(calls, n, p[i].fd, k);
		for (unsigned i = 0; i < count - n; i++)
			if (p[n + i].fd >= 0 && p[n + i].revents)
				receive_probe(calls, n, &calls[i / WIRE_PROBES], i % WIRE_PROBES,
					      k);
	}
	return left;
}

static bool is_stopped(const int *stop_fd)
{
	return stop_fd && poll(&(struct pollfd){*stop_fd, POLLIN, 0}, 1, 0) > 0;
}

void wire_call_run(const struct xbd_keyring *kr, struct wire_call *calls, unsigned n,
		   unsigned timeout_ms, struct meta *locks, const int *stop_fd)
{
	struct keys k = {.ring = kr, .sealer = sealer_new()};
	int64_t end_ms = clock_now_ms() + timeout_ms, next_ms;
	unsigned wait_ms = RESEND_MIN_MS;
	uint64_t id = 0;

	XBD_ASSERT(n <= WIRE_CALLS_MAX);
	xbd_random(&id, sizeof(id));
	for (unsigned i = 0; i < n; i++) {
		start_call(&calls[i], calls, id + i);
		if (!k.sealer)
			calls[i].err = -ENOMEM;
	}
	while (n && clock_now_ms() < end_ms && !is_stopped(stop_fd)) {
		if (locks)
			(void)meta_renew_locks(locks);
		for (unsigned i = 0; i < n; i++)
			if (calls[i].sends++)
				try_other_paths(&calls[i], &k);
		for (unsigned i = 0; i < n; i++)
			if (is_waiting(&calls[i]) && !send_question(&calls[i], &k))
				note_refusal(calls, n, calls[i].fd);
		next_ms = clock_now_ms() + wait_ms;
		if (!await_answers(calls, n, &k, next_ms < end_ms ? next_ms : end_ms))
			break;
		wait_ms = backoff_next(wait_ms, RESEND_MIN_MS, RESEND_MAX_MS);
	}
	for (unsigned i = 0; i < n; i++) {
		close_probes(&calls[i]);
		if (calls[i].owns_fd && calls[i].fd >= 0)
			close(calls[i].fd);
		if (is_waiting(&calls[i]))
			calls[i].err = calls[i].refusals ? -ECONNREFUSED : -ETIMEDOUT;
	}
	sealer_free(k.sealer);
}

static const char *status_text(uint8_t status)
{
	switch (status) {
#define X(name, value, text)                                                                       \
	case XBD_S_##name:                                                                         \
		return text;
		XBD_STATUSES(X)
#undef X
	default:
		return "unknown status";
	}
}

const char *wire_call_error(const struct wire_call *c)
{
	if (c->why)
		return c->why;
	switch (c->err) {
	case 0:
		return status_text(c->status);
	case -ETIMEDOUT:
		return "does not respond: check that xbdd is running, and that the firewall and "
		       "node.allow admit this host";
	case -ECONNREFUSED:
		return "is unreachable: no xbdd is listening at this address and port";
	case -EOPNOTSUPP:
		return "runs a version before 0.1.6: on its host, stop all daemons of xbd, install "
		       "this version, and start them";
	default:
		return xbd_strerror(c->err);
	}
}
