/* SPDX-License-Identifier: BSD-2-Clause */
/* What the kernel knows of the client at the other end of a session. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>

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

enum blk_presence nbd_session_probe(struct nbd_env *env, struct nbd_conn *c)
{
	struct nbd_session *ss = nbd_session_of(c);
	enum nbd_peer peer = nbd_session_peer_state(ss);

	/* Over TCP, a half-close cannot be told from a close. */
	if (ss->server->draining || peer == NBD_PEER_GONE || (peer == NBD_PEER_SENT_ALL && ss->tcp))
		nbd_conn_kill(c);
	return is_peer_responsive(ss) ? BLK_PRESENT : BLK_UNCONFIRMED;
}
