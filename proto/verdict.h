/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * Everything that can become of a received packet: one row each, used by the XDP program's
 * counters, the daemons' counters, `xbd stats` and the tests.
 *
 * X(NAME, what happens, text). What happens: PASS = left to the kernel's stack (not ours, or no
 * AF_XDP socket), STEER = given to an AF_XDP socket, DROP = refused and counted, ANSWER = sent back
 * to where it came from. Only rows marked DROP can be the result of xbd_check(); a socket without
 * XDP makes the same checks.
 */
#ifndef XBD_VERDICT_H
#define XBD_VERDICT_H

#define XBD_VERDICTS(X)                                                                            \
	X(STEERED, STEER, "redirected to the AF_XDP socket of its queue")                          \
	X(NOT_OURS, PASS, "other traffic: not IP, not UDP, another port or address")               \
	X(IP_FRAGMENT, PASS, "IP fragment or IP options: passed to the kernel")                    \
	X(NO_SOCKET, PASS, "no AF_XDP socket on this queue: passed to the UDP socket")             \
	X(ACCEPTED, STEER, "accepted from the UDP socket")                                         \
	X(SHORT, DROP, "truncated: shorter than the length in its headers")                        \
	X(MAGIC, DROP, "not an xbd packet")                                                        \
	X(VERSION, DROP, "unknown protocol version")                                               \
	X(TYPE, DROP, "unknown message type")                                                      \
	X(DIRECTION, DROP, "message type not valid for this receiver")                             \
	X(FLAGS, DROP, "invalid flags for this message type")                                      \
	X(SHARD, DROP, "shard number out of range")                                                \
	X(EPOCH, DROP, "epoch zero or reserved")                                                   \
	X(LENGTH, DROP, "invalid body length for this message type")                               \
	X(FRAGMENT, DROP, "fragment index, count or size does not match the operation")            \
	X(COUNT, DROP, "count out of range")                                                       \
	X(RANGE, DROP, "blocks beyond the end of a shard")                                         \
	X(SENDER, DROP, "sender slot out of range")                                                \
	X(KEY, DROP, "unknown key ID")                                                             \
	X(TAG, DROP, "invalid authentication tag")                                                 \
	X(STALE, DROP, "epoch older than the promise: sender is fenced")                           \
	X(STALE_NOTIFY, STEER, "epoch older than the promise: redirected for a STALE reply")       \
	X(SOURCE, DROP, "source address is not in node.allow")                                     \
	X(FIREWALL, PASS, "passed to the host's firewall: once per flow and second")               \
	X(BLOCK_CRC, DROP, "block checksum mismatch after reassembly")                             \
	X(UNEXPECTED, DROP, "reply that matches no request")                                       \
	X(NO_BUFFER, DROP, "no free buffer: sender will retransmit")                               \
	X(PONG, ANSWER, "PING answered by XDP")                                                    \
	X(PING_LIMIT, DROP, "PING dropped by the rate limit")                                      \
	X(MERGED, PASS, "datagrams merged below XDP (GRO): passed to the UDP socket")              \
	X(OTHER_QUEUE, PASS, "on a queue not assigned to this store: passed to the UDP socket")    \
	X(SEAL, DROP, "decryption failed: body modified in transit, or wrong secret")              \
	X(BODY_CRC, DROP, "body checksum mismatch")

enum xbd_verdict {
#define X(name, what, text) XBD_V_##name,
	XBD_VERDICTS(X)
#undef X
		XBD_V_END
};

/*
 * XDP counts only the verdicts below this one. Daemons of different versions share its counters, so
 * their number is fixed: a new verdict of XDP takes the row of one that only daemons reach.
 */
#define XBD_V_XDP_END 31u
_Static_assert(XBD_V_OTHER_QUEUE + 1 == XBD_V_XDP_END, "the layout of the map `stats`");

#endif
