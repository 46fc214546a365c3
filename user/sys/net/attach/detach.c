/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/detach.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <net/if.h>
#include <string.h>
#include <unistd.h>

#include "sys/net/attach/attach.h"
#include "sys/net/attach/pins.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/peer/address.h"

#define PROGS_MAX 64u

struct detach {
	void (*report)(void *ctx, const char *program, const char *interface);
	void *ctx;
	int count;
	const char *interface; /* being looked at */
};

/* Break the links of a program. Their number or negative errno. */
static int break_links(uint32_t prog_id, unsigned ifindex)
{
	int n = 0, err = 0, fd;

	while (!err && (fd = shared_find_link(prog_id, ifindex)) >= 0) {
		err = bpf_link_detach(fd);
		n++;
		close(fd);
	}
	return err ? err : n;
}

/* Programs on an interface; their number or, if that is not for us to know, -EPERM. */
static int find_programs(unsigned ifindex, uint32_t *ids)
{
	unsigned n;

	ids[0] = find_xdp_prog(ifindex);
	n = ids[0] != 0;
	for (enum tcx_side side = TCX_INGRESS; side <= TCX_EGRESS; side++) {
		uint32_t more = PROGS_MAX - n;
		int err = bpf_prog_query((int)ifindex, (enum bpf_attach_type)side, 0, NULL, ids + n,
					 &more);

		if (err == -EPERM)
			return err;
		if (!err) /* else a kernel without tcx */
			n += more;
	}
	return (int)n;
}

static void report_program(void *ctx, const char *program)
{
	struct detach *d = ctx;

	d->count++;
	d->report(d->ctx, program, d->interface);
}

/* Tells the daemons, which do not poll the interface. */
static void mark_detached(uint32_t prog_id)
{
	int fd = shared_find_map(prog_id, XBD_PORT_MAP);
	const uint32_t zero = 0;
	struct xbd_port state;

	if (fd < 0)
		return;
	if (!bpf_map_lookup_elem(fd, &zero, &state)) {
		state.released_ns = XBD_PORT_DETACHED;
		(void)bpf_map_update_elem(fd, &zero, &state, BPF_ANY);
	}
	close(fd);
}

int net_detach_node_program(unsigned ifindex)
{
	uint32_t id = find_xdp_prog(ifindex), member;
	char name[BPF_OBJ_NAME_LEN] = "";
	int n = id ? read_prog_name(id, name) : 0;

	if (!id || n)
		return n;
	member = find_dispatched(ifindex);
	if (!member && strcmp(name, PROG_NODE) != 0)
		return 0;
	mark_detached(member ?: id);
	n = member ? detach_member(ifindex, member) ?: 1 : break_links(id, ifindex);
	pins_remove_defunct();
	return n;
}

static int detach_from(struct detach *d, const struct if_nameindex *i)
{
	uint32_t ids[PROGS_MAX];
	int n = net_detach_node_program(i->if_index), found = find_programs(i->if_index, ids);

	d->interface = i->if_name;
	if (n < 0)
		return n;
	if (n)
		report_program(d, PROG_NODE);
	for (int k = 0; k < found; k++) {
		char name[BPF_OBJ_NAME_LEN];
		int err = read_prog_name(ids[k], name);

		if (err == -EPERM)
			return err;
		if (err || !prog_is_ours(name))
			continue;
		n = break_links(ids[k], i->if_index);
		if (n < 0)
			return n;
		if (n)
			report_program(d, name);
	}
	for (enum tcx_side side = TCX_INGRESS; side <= TCX_EGRESS; side++)
		(void)detach_filters(i->if_index, side, NULL, report_program, d);
	return found < 0 ? found : 0;
}

int net_detach_programs(void (*report)(void *ctx, const char *program, const char *interface),
			void *ctx)
{
	struct detach d = {.report = report, .ctx = ctx};
	struct if_nameindex *list;
	int err = 0;

	bpf_be_silent();
	list = if_nameindex();
	if (!list)
		return -errno;
	for (struct if_nameindex *i = list; i->if_index && !err; i++)
		err = detach_from(&d, i);
	if_freenameindex(list);
	return err ? err : d.count;
}

void net_detach_orphans(const struct sockaddr_storage *listen)
{
	struct if_nameindex *list;
	struct xbd_endpoint at = address_endpoint(listen);
	int lock;

	bpf_be_silent();
	lock = shared_lock(SHARED_LOCK_SHORT_MS);
	list = if_nameindex();
	for (struct if_nameindex *i = list; i && i->if_index; i++)
		for (enum tcx_side side = TCX_INGRESS; side <= TCX_EGRESS; side++)
			(void)detach_filters(i->if_index, side, &at, NULL, NULL);
	if (list)
		if_freenameindex(list);
	shared_unlock(lock);
}

int net_unpin_maps(const char *dir)
{
	return pins_remove(dir);
}
