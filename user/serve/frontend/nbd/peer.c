/* SPDX-License-Identifier: BSD-2-Clause */
/* What the kernel knows of the client at the other end of a session. */
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>

#include "serve/frontend/nbd/server_private.h"

/* Too short for a client to give up and write at another host, and for that host to be missed. */
#define HEARD_MS 1000u

enum nbd_peer nbd_session_peer_state(const struct nbd_session *ss)
{
	struct pollfd p = {.fd = ss->fd, .events = POLLRDHUP};

	if (poll(&p, 1, 0) <= 0)
		return NBD_PEER_SENDS;
	return p.revents & (POLLHUP | POLLERR | POLLNVAL) ? NBD_PEER_GONE : NBD_PEER_SENT_ALL;
}

static void set_keepalive(const struct nbd_session *ss, int idle_s)
{
	(void)setsockopt(ss->fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
}

/* Otherwise the host is probed: after a virtual IP has moved, nothing else reveals that the client
 * has left. */
static bool is_peer_responsive(const struct nbd_session *ss)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);
	bool heard;

	if (!ss->tcp)
		return true;
	heard = !getsockopt(ss->fd, IPPROTO_TCP, TCP_INFO, &info, &len) &&
		(info.tcpi_last_ack_recv <= HEARD_MS || info.tcpi_last_data_recv <= HEARD_MS);
	set_keepalive(ss, heard ? NBD_KEEPALIVE_S : 1); /* 1: a probe leaves at once */
	return heard;
}

bool nbd_session_is_in_use(const struct nbd_session *ss)
{
	return nbd_session_peer_state(ss) == NBD_PEER_SENDS && is_peer_responsive(ss);
}

void nbd_session_set_remote(struct nbd_session *ss)
{
	const struct sockaddr_in *in4 = (const struct sockaddr_in *)&ss->peer;
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)&ss->peer;
	struct blk_machine machine = {0};

	/* The clients of a shared volume write side by side, like those of this host. */
	if (!nbd_address_is_loopback(&ss->peer) && !ss->admission.is_shared) {
		if (ss->peer.ss_family == AF_INET)
			memcpy(machine.address, &in4->sin_addr, sizeof(in4->sin_addr));
		else if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) /* as other hosts may see it */
			memcpy(machine.address, in6->sin6_addr.s6_addr + 12, sizeof(in4->sin_addr));
		else
			memcpy(machine.address, &in6->sin6_addr, sizeof(in6->sin6_addr));
	}
	blk_channel_set_remote(&ss->channel, &machine);
}

/*
 * A closed socket still retransmits, and answers keepalive probes. But it resets the connection
 * when it receives data, which an open or half-closed socket acknowledges.
 */
static bool takes_replies(struct nbd_session *ss)
{
	int unacknowledged = 0;

	if (ss->sending || nbd_conn_has_output(&ss->conn) || nbd_tls_session_has_output(ss) ||
	    nbd_conn_send_ahead(&ss->conn))
		return false;
	return !ioctl(ss->fd, SIOCOUTQ, &unacknowledged) && !unacknowledged &&
	       nbd_session_peer_state(ss) != NBD_PEER_GONE;
}

enum blk_presence nbd_session_probe(struct nbd_env *env, struct nbd_conn *c)
{
	struct nbd_session *ss = nbd_session_of(c);
	enum nbd_peer peer = nbd_session_peer_state(ss);

	/* A closed TCP socket looks half-closed, and a handover can outlast any proof. */
	if (ss->server->draining || peer == NBD_PEER_GONE ||
	    (peer == NBD_PEER_SENT_ALL && ss->tcp &&
	     (blk_is_holding(env->blk) || !ss->channel.is_doubted)))
		nbd_conn_kill(c);
	if (c->state == NBD_DEAD)
		return BLK_GONE;
	if (ss->channel.is_doubted && !takes_replies(ss))
		return BLK_UNCONFIRMED;
	return is_peer_responsive(ss) ? BLK_PRESENT : BLK_UNCONFIRMED;
}
