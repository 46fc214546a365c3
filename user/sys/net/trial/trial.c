/* SPDX-License-Identifier: BSD-2-Clause */
/* The control by the UDP socket, and the comparison with it. */
#include "sys/net/trial/private.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/clock.h"
#include "sys/net/netlink/route.h"
#include "sys/net/peer/address.h"

#define CPU_PINGS 256u

const uint32_t trial_lengths[TRIAL_LENGTHS] = {1024, XBD_FRAG_THIRD, 2048, 4096};

/* ---- judging ---- */

bool tally_is_clean(const struct tally *t)
{
	return t->sent && t->lost * 16 <= t->sent && !t->damaged_in && !t->damaged_out;
}

static bool is_lossy(const struct tally *t)
{
	return t->sent && t->lost * 4 >= t->sent;
}

static bool explain_tally(const struct tally *t, const char *what, uint32_t len, char *why,
			  size_t size)
{
	uint32_t damaged = t->damaged_in + t->damaged_out;

	if (damaged || is_lossy(t))
		snprintf(why, size, "%u of %u probes of %u bytes %s %s, but not by the UDP socket",
			 damaged ?: t->lost, t->sent, len, damaged ? "were damaged" : "were lost",
			 what);
	return damaged || is_lossy(t);
}

bool trial_find_fault(const struct trial_result *r, const struct trial_result *control, char *why,
		      size_t size)
{
	if (r->bind_down_ms) {
		snprintf(why, size, "binding or closing a socket drops the link for %lld ms",
			 (long long)r->bind_down_ms);
		return true;
	}
	for (unsigned i = 0; i < TRIAL_LENGTHS; i++)
		if (tally_is_clean(&control->in[i]) &&
		    (explain_tally(&r->in[i], "when received by AF_XDP", trial_lengths[i], why,
				   size) ||
		     explain_tally(&r->out[i], "when sent by AF_XDP", trial_lengths[i], why, size)))
			return true;
	if (!is_lossy(&r->ordinary) && !is_lossy(&r->unread))
		return false;
	snprintf(why, size, "other traffic on the queue is lost while the AF_XDP socket is %s",
		 is_lossy(&r->ordinary) ? "bound" : "not read");
	return true;
}

/* ---- by the UDP socket ---- */

int trial_open_socket(const struct trial *t)
{
	const int never = IP_PMTUDISC_DO;
	int fd = socket(t->local.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -1;
	(void)setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &never, sizeof(never));
	(void)setsockopt(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, &never, sizeof(never));
	if (!bind(fd, (const struct sockaddr *)&t->local, sizeof(t->local)))
		return fd;
	close(fd);
	return -1;
}

static int find_source(struct trial *t)
{
	int fd = socket(t->node.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0), err = 0;

	if (fd < 0)
		return -errno;
	if (connect(fd, (const struct sockaddr *)&t->node, sizeof(t->node)) ||
	    getsockname(fd, (struct sockaddr *)&t->local, &(socklen_t){sizeof(t->local)}))
		err = -errno;
	((struct sockaddr_in *)&t->local)->sin_port = 0; /* at the same offset for IPv6 */
	close(fd);
	return err;
}

uint64_t trial_measure_cpu(struct trial *t)
{
	uint64_t began = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
	struct tally tally = {0};
	unsigned i = TRIAL_LENGTHS - 1;

	while (i && !tally_is_clean(&t->control.in[i]))
		i--;
	exchange_run(&t->exchange, trial_lengths[i], false, CPU_PINGS, &tally);
	return (clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - began) / tally.sent;
}

bool trial_is_path_clean(struct trial *t)
{
	t->exchange.socket = t->control_socket;
	for (unsigned i = 0; i < TRIAL_LENGTHS; i++) {
		struct tally now = {0};

		if (!tally_is_clean(&t->control.in[i]))
			continue;
		exchange_run(&t->exchange, trial_lengths[i], false, PINGS, &now);
		if (!tally_is_clean(&now))
			return false;
	}
	return true;
}

int trial_open(struct trial *t, struct reason *why)
{
	struct exchange *e = &t->exchange;
	const struct tally *shortest = t->control.in;
	struct peer_key from = {0};
	int err = find_source(t) ?: peer_key_of(&e->node.key, (const struct sockaddr *)&t->node);

	t->control_socket = -1;
	if (err)
		return FAIL_WITH(why, err, "no route leads to it: %s", xbd_strerror(err));
	route_add_interfaces(&t->tops, &from, &e->node.key);
	if (!t->tops.n)
		return FAIL_WITH(why, -EINVAL, "it is on this host; name a node on another host");
	e->keys = t->keys;
	e->sealer = sealer_new();
	e->node.sa = t->node;
	e->node.sa_len = sizeof(t->node);
	e->socket = t->control_socket = trial_open_socket(t);
	if (!e->sealer || e->socket < 0)
		return FAIL_WITH(why, -ENOMEM, "cannot open a UDP socket");
	exchange_run(e, trial_lengths[0], false, 1, &(struct tally){0}); /* resolves the neighbor */
	for (unsigned i = 0; i < TRIAL_LENGTHS && (!i || tally_is_clean(shortest)); i++)
		exchange_run(e, trial_lengths[i], false, PINGS, &t->control.in[i]);
	if (shortest->lost == shortest->sent)
		return FAIL_WITH(why, -EHOSTUNREACH,
				 "it does not reply: check that it runs a current version with the "
				 "same key, and that the firewalls let UDP pass");
	if (!tally_is_clean(shortest))
		return FAIL_WITH(
			why, -EHOSTUNREACH,
			"even without XDP, %u of %u probes were lost and %u damaged: repair "
			"that path, or name another node",
			shortest->lost, shortest->sent,
			shortest->damaged_in + shortest->damaged_out);
	t->control.cpu_ns = trial_measure_cpu(t);
	t->control.verdict = TRIAL_PASSED;
	return 0;
}

void trial_close(struct trial *t)
{
	sealer_free(t->exchange.sealer);
	if (t->control_socket >= 0)
		close(t->control_socket);
}
