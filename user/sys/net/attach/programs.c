/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/programs.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xdp/libxdp.h>

#include "sys/net/attach/rights.h"
#include "sys/net/netlink/link.h"
#include "sys/net/peer/address.h"
#include "sys/net/peer/peers.h"

#define TCX_PROGS_MAX 64u

uint32_t find_xdp_prog(unsigned ifindex)
{
	struct link_info link; /* libbpf would dump all links */

	return link_read(ifindex, &link) ? 0 : link.xdp_id;
}

int explain_occupied(const struct iface *iface, uint32_t id, struct reason *why)
{
	char name[BPF_OBJ_NAME_LEN] = "";

	(void)read_prog_name(id, name);
	if (prog_is_ours(name) || find_dispatched(iface->index))
		EXPLAIN(why, XDP_OTHER_VERSION, "%s is used by another xbd daemon's XDP program",
			iface->name);
	else
		EXPLAIN(why, XDP_OCCUPIED, "another XDP program (%s, id %u) is attached to %s",
			name[0] ? name : "unnamed", id, iface->name);
	return -EBUSY;
}

bool endpoints_overlap(const struct xbd_endpoint *a, const struct xbd_endpoint *b)
{
	static const struct xbd_address any;

	return a->port == b->port &&
	       (!memcmp(&a->a, &b->a, sizeof(any)) || !memcmp(&a->a, &any, sizeof(any)) ||
		!memcmp(&b->a, &any, sizeof(any)));
}

bool endpoint_is_bound(const struct xbd_endpoint *at, unsigned ifindex)
{
	struct peer_key key = {.port = at->port};
	struct sockaddr_storage sa;
	int one = 1, zero = 0, fd, err;

	memcpy(&key.addr, &at->a, sizeof(key.addr));
	if (IN6_IS_ADDR_LINKLOCAL(&key.addr))
		key.scope = ifindex;
	peer_sockaddr(&key, &sa);
	fd = socket(sa.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 && errno == EAFNOSUPPORT && IN6_IS_ADDR_UNSPECIFIED(&key.addr)) {
		/* a host without IPv6; the port stands at the same place */
		sa.ss_family = AF_INET;
		fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	}
	if (fd < 0)
		return true;
	(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof(zero));
	/* the address may have left this host */
	(void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one));
	err = bind(fd, (struct sockaddr *)&sa, sizeof(sa));
	close(fd);
	return err != 0;
}

bool prog_is_orphan(uint32_t id, unsigned ifindex, const struct xbd_endpoint *mine)
{
	int map = shared_find_map(id, "endpoints");
	struct xbd_endpoint at, before;
	bool known = false, bound = false;

	if (map < 0)
		return false;
	for (; !bpf_map_get_next_key(map, known ? &before : NULL, &at); before = at) {
		bound = bound || (!endpoints_overlap(&at, mine) && endpoint_is_bound(&at, ifindex));
		known = true;
	}
	close(map);
	return known && !bound;
}

int detach_filters(unsigned ifindex, enum tcx_side side, const struct xbd_endpoint *mine,
		   detached_fn *report, void *ctx)
{
	struct clsact_filter *f;
	int n = clsact_list(ifindex, side, &f), left = 0;

	for (int i = 0; i < n; i++) {
		struct xbd_endpoint at = {.port = clsact_port(&f[i])};

		if (!prog_is_ours(f[i].name) ||
		    (mine && !clsact_is_of(&f[i], mine) && endpoint_is_bound(&at, ifindex)) ||
		    clsact_detach(&f[i]))
			continue;
		left++;
		if (report)
			report(ctx, f[i].name);
	}
	free(f);
	return left;
}

/* NULL = there is none, or it is not for us to know. */
static struct xdp_multiprog *dispatcher_of(unsigned ifindex)
{
	struct xdp_multiprog *mp;

	bpf_be_silent();
	mp = xdp_multiprog__get_from_ifindex((int)ifindex);
	if (libxdp_get_error(mp))
		return NULL;
	if (!xdp_multiprog__is_legacy(mp))
		return mp;
	xdp_multiprog__close(mp);
	return NULL;
}

int detach_member(unsigned ifindex, uint32_t prog_id)
{
	struct xdp_multiprog *mp = dispatcher_of(ifindex);
	struct xdp_program *p = NULL;
	int err = -ENOENT;

	while (mp && err == -ENOENT && (p = xdp_multiprog__next_prog(p, mp)))
		if (xdp_program__id(p) == prog_id)
			err = xdp_program__detach(p, (int)ifindex, xdp_multiprog__attach_mode(mp),
						  0);
	xdp_multiprog__close(mp);
	return err;
}

bool has_dispatcher(unsigned ifindex)
{
	struct xdp_multiprog *mp = dispatcher_of(ifindex);

	xdp_multiprog__close(mp);
	return mp != NULL;
}

uint32_t find_dispatched(unsigned ifindex)
{
	struct xdp_multiprog *mp = dispatcher_of(ifindex);
	struct xdp_program *p = NULL;
	uint32_t id = 0;

	while (mp && !id && (p = xdp_multiprog__next_prog(p, mp)))
		if (!strcmp(xdp_program__name(p), PROG_NODE))
			id = xdp_program__id(p);
	xdp_multiprog__close(mp);
	return id;
}

bool has_node_program(unsigned ifindex)
{
	uint32_t id = find_xdp_prog(ifindex);
	char name[BPF_OBJ_NAME_LEN] = "";

	return id && !read_prog_name(id, name) &&
	       (!strcmp(name, PROG_NODE) || find_dispatched(ifindex));
}

void find_member_ahead(unsigned ifindex, char *name, size_t size)
{
	struct xdp_multiprog *mp = dispatcher_of(ifindex);
	struct xdp_program *p = NULL;

	while (mp && (p = xdp_multiprog__next_prog(p, mp)) &&
	       strcmp(xdp_program__name(p), PROG_NODE) != 0 &&
	       xdp_program__chain_call_enabled(p, XDP_PASS))
		;
	if (p && strcmp(xdp_program__name(p), PROG_NODE) != 0)
		snprintf(name, size, "%s", xdp_program__name(p));
	else
		name[0] = 0;
	xdp_multiprog__close(mp);
}

uint32_t find_tcx_ahead(unsigned ifindex, enum tcx_side side, uint32_t ours)
{
	uint32_t ids[TCX_PROGS_MAX], n = TCX_PROGS_MAX;

	if (bpf_prog_query((int)ifindex, (enum bpf_attach_type)side, 0, NULL, ids, &n))
		return 0;
	return n && ids[0] != ours ? ids[0] : 0;
}
