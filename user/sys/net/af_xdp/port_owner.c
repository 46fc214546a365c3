/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/port_owner.h"

#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/clofork.h"
#include "sys/io/unix.h"
#include "sys/net/attach/rights.h"

#define TOPIC "ports_1"

struct request {
	uint32_t ifindex;
	uint8_t native, generic, has_vlan, pad;
};

/* `fds` messages follow, each with a descriptor and one byte: an enum node_map, or one of these. */
enum { SLOT_STATE = 0x80, SLOT_LINK };

struct reply {
	int32_t err;
	uint32_t layout;
	uint8_t is_native, fds, pad[2];
	char code[48]; /* by name: the numbers differ between versions */
	char why[NET_WHY];
};

static const char *const codes[FINDING_COUNT] = {"",
#define X(code, ...) #code,
						 FINDINGS(X)
#undef X
};

static int *find_slot(struct xdp_prog *x, uint8_t slot)
{
	if (slot < MAP_END)
		return &x->maps.fd[slot];
	return slot == SLOT_STATE ? &x->state_fd : slot == SLOT_LINK ? &x->link : NULL;
}

static int receive_fds(struct xdp_prog *x, int connection, unsigned count)
{
	for (unsigned i = 0; i < count; i++) {
		uint8_t slot;
		int fd, err = fd_offer_receive(connection, &slot, 1, &fd), *to;

		if (err)
			return err;
		to = find_slot(x, slot);
		if (to && *to < 0)
			*to = slot == SLOT_LINK ? clofork_set(fd) : fd;
		else if (fd >= 0)
			close(fd);
	}
	return 0;
}

static void take_reason(struct reason *why, struct reply *r)
{
	r->code[sizeof(r->code) - 1] = r->why[NET_WHY - 1] = 0;
	EXPLAIN(why, NONE, "%s", r->why);
	for (enum finding_code code = 0; code < FINDING_COUNT; code++)
		if (!strcmp(codes[code], r->code))
			why->code = code;
}

static int explain_silence(int err, struct reason *why)
{
	EXPLAIN(why, XDP_PENDING, "xbd-host does not reply: %s", xbd_strerror(err));
	return XDP_UNANSWERED;
}

static int exchange(struct xdp_prog *x, int connection, const struct xdp_wish *wish,
		    struct reason *why)
{
	const struct request q = {.ifindex = wish->iface.index,
				  .native = wish->native,
				  .generic = wish->generic,
				  .has_vlan = wish->has_vlan};
	struct reply r;
	int none, err = unix_send(connection, &q, sizeof(q), -1) < 0
				? -errno
				: fd_offer_receive(connection, &r, sizeof(r), &none);

	if (err)
		return explain_silence(err, why);
	take_reason(why, &r);
	if (r.err)
		return r.err;
	if (r.layout != XBD_MAPS_LAYOUT) {
		EXPLAIN(why, XDP_OTHER_VERSION, "xbd-host runs a version with other maps");
		return -EBUSY;
	}
	x->is_native = r.is_native;
	x->is_from_owner = true;
	err = receive_fds(x, connection, r.fds) ?: xdp_prog_finish(x);
	return err ? explain_silence(err, why) : 0;
}

int port_owner_request(struct xdp_prog **out, const struct xdp_wish *wish, struct reason *why)
{
	int connection = fd_service_connect(TOPIC), err;
	struct xdp_prog *x;

	if (connection < 0)
		return XDP_NO_OWNER;
	x = xdp_prog_new(&wish->iface);
	if (!x)
		err = FAIL_WITH(why, -ENOMEM, "out of memory");
	else if (rights_missing(RIGHTS_BPF))
		err = rights_refused(-EPERM, "the XDP program", RIGHTS_BPF, why);
	else
		err = exchange(x, connection, wish, why);
	clofork_close(connection);
	if (err)
		xdp_prog_close(x);
	else
		*out = x;
	return err;
}

bool port_owner_runs(void)
{
	int connection = fd_service_connect(TOPIC);

	clofork_close(connection);
	return connection >= 0;
}

struct fd_offer *port_owner_open(fd_serve_fn *serve, void *ctx)
{
	return fd_service_open(TOPIC, serve, ctx);
}

bool port_owner_receive(int connection, struct xdp_wish *wish)
{
	struct request q;
	int fd;

	if (fd_offer_receive(connection, &q, sizeof(q), &fd))
		return false;
	if (fd >= 0)
		close(fd);
	*wish = (struct xdp_wish){.iface.index = q.ifindex,
				  .native = q.native,
				  .generic = q.generic,
				  .has_vlan = q.has_vlan};
	return true;
}

static void send_fd(int connection, uint8_t slot, int fd)
{
	(void)unix_send(connection, &slot, 1, fd);
}

void port_owner_reply(int connection, int err, const struct reason *why, const struct xdp_prog *x)
{
	struct reply r = {.err = err,
			  .layout = XBD_MAPS_LAYOUT,
			  .is_native = x && x->is_native,
			  .fds = x ? MAP_END + 2 : 0};

	snprintf(r.code, sizeof(r.code), "%s", codes[why->code]);
	snprintf(r.why, sizeof(r.why), "%s", why->text);
	(void)unix_send(connection, &r, sizeof(r), -1);
	if (!x)
		return;
	for (unsigned i = 0; i < MAP_END; i++)
		send_fd(connection, (uint8_t)i, x->maps.fd[i]);
	send_fd(connection, SLOT_STATE, x->state_fd);
	send_fd(connection, SLOT_LINK, x->link);
}
