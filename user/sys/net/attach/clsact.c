/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/clsact.h"

#include <bpf/libbpf.h>
#include <errno.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "sys/io/netlink.h"
#include "sys/net/attach/shared.h"

/*
 * The handle of a filter says where its process listens: the port, and a hash of 15 bits of the
 * address. The highest bit says that xbd has made the qdisc: only then may it be removed together
 * with the last filter. A filter that is added next to one with this bit gets it, too.
 */
#define HANDLE_MADE 0x80000000u

static uint32_t owner_handle(const struct xbd_endpoint *at)
{
	uint32_t h = 0;

	for (unsigned i = 0; i < sizeof(at->a.b); i++)
		h = h * 31 + at->a.b[i];
	return ((h ^ h >> 15) & 0x7fff) << 16 | at->port;
}

bool clsact_is_of(const struct clsact_filter *f, const struct xbd_endpoint *at)
{
	return (f->handle & ~HANDLE_MADE) == owner_handle(at);
}

uint16_t clsact_port(const struct clsact_filter *f)
{
	return (uint16_t)f->handle;
}

struct filter_list {
	struct clsact_filter *out;
	int count, err;
	enum tcx_side side;
};

/* libbpf names a filter "PROGRAM:[ID]". To ask the program itself needs CAP_SYS_ADMIN. */
static void read_program(struct clsact_filter *f, const struct nlattr *options)
{
	const struct nlattr *name = netlink_nested(options, TCA_BPF_NAME);

	netlink_copy(&f->prog_id, sizeof(f->prog_id), netlink_nested(options, TCA_BPF_ID));
	if (name)
		(void)sscanf(mnl_attr_get_str(name), "%15[^:]", f->name);
}

static void add_filter(void *ctx, const struct nlmsghdr *h)
{
	struct filter_list *l = ctx;
	const struct tcmsg *tc = mnl_nlmsg_get_payload(h);
	const struct nlattr *kind = netlink_attr(h, sizeof(*tc), TCA_KIND);
	struct clsact_filter f = {.side = l->side}, *grown;

	/* handle 0: the list that holds the filters */
	if (h->nlmsg_type != RTM_NEWTFILTER || !tc->tcm_handle)
		return;
	f.ifindex = (unsigned)tc->tcm_ifindex;
	f.handle = tc->tcm_handle;
	f.priority = tc->tcm_info >> 16;
	if (kind && !strcmp(mnl_attr_get_str(kind), "bpf"))
		read_program(&f, netlink_attr(h, sizeof(*tc), TCA_OPTIONS));
	grown = reallocarray(l->out, (size_t)l->count + 1, sizeof(f));
	if (!grown) {
		l->err = -ENOMEM;
		return;
	}
	l->out = grown;
	l->out[l->count++] = f;
}

int clsact_list(unsigned ifindex, enum tcx_side side, struct clsact_filter **out)
{
	union netlink_request r;
	struct tcmsg *tc = netlink_start(&r, RTM_GETTFILTER, NLM_F_DUMP, sizeof(*tc));
	struct filter_list l = {.side = side};
	int err;

	XBD_ASSERT(ifindex);
	tc->tcm_ifindex = (int)ifindex;
	tc->tcm_parent =
		TC_H_MAKE(TC_H_CLSACT, side == TCX_INGRESS ? TC_H_MIN_INGRESS : TC_H_MIN_EGRESS);
	err = netlink_call_route(&r, add_filter, &l) ?: l.err;
	*out = l.out;
	return err ?: l.count;
}

static bool is_unused(unsigned ifindex, enum tcx_side side)
{
	struct clsact_filter *all;
	int n = clsact_list(ifindex, side, &all);

	free(all);
	return !n;
}

static struct bpf_tc_hook tc_hook(unsigned ifindex, enum bpf_tc_attach_point at)
{
	return (struct bpf_tc_hook){
		.sz = sizeof(struct bpf_tc_hook), .ifindex = (int)ifindex, .attach_point = at};
}

static enum bpf_tc_attach_point tc_attach_point(enum tcx_side side)
{
	return side == TCX_INGRESS ? BPF_TC_INGRESS : BPF_TC_EGRESS;
}

static bool qdisc_came_with_ours(unsigned ifindex)
{
	bool made = false;

	for (enum tcx_side side = TCX_INGRESS; side <= TCX_EGRESS; side++) {
		struct clsact_filter *all;
		int n = clsact_list(ifindex, side, &all);

		for (int i = 0; i < n; i++)
			made |= all[i].handle & HANDLE_MADE && prog_is_ours(all[i].name);
		free(all);
	}
	return made;
}

static void remove_unused_qdisc(unsigned ifindex)
{
	struct bpf_tc_hook all = tc_hook(ifindex, BPF_TC_INGRESS | BPF_TC_EGRESS);

	if (is_unused(ifindex, TCX_INGRESS) && is_unused(ifindex, TCX_EGRESS))
		(void)bpf_tc_hook_destroy(&all);
}

int clsact_attach(struct clsact_filter *f, int prog_fd, unsigned ifindex, enum tcx_side side,
		  const struct xbd_endpoint *at)
{
	struct bpf_tc_hook hook = tc_hook(ifindex, tc_attach_point(side));
	int err = bpf_tc_hook_create(&hook);
	bool made = !err || (err == -EEXIST && qdisc_came_with_ours(ifindex));
	LIBBPF_OPTS(bpf_tc_opts, opts, .prog_fd = prog_fd,
		    .handle = owner_handle(at) | (made ? HANDLE_MADE : 0));

	if (err && err != -EEXIST)
		return err;
	err = bpf_tc_attach(&hook, &opts);
	if (err) {
		if (made)
			remove_unused_qdisc(ifindex);
		return err;
	}
	*f = (struct clsact_filter){.ifindex = ifindex,
				    .side = side,
				    .handle = opts.handle,
				    .priority = opts.priority,
				    .prog_id = opts.prog_id};
	return 0;
}

bool clsact_attached(const struct clsact_filter *f)
{
	struct clsact_filter *all;
	int n = clsact_list(f->ifindex, f->side, &all);
	bool found = false;

	for (int i = 0; i < n; i++)
		found |= all[i].prog_id == f->prog_id && all[i].priority == f->priority &&
			 all[i].handle == f->handle;
	free(all);
	return found;
}

bool clsact_find(struct clsact_filter *f, unsigned ifindex, enum tcx_side side,
		 const struct xbd_endpoint *at)
{
	struct clsact_filter *all;
	int n = clsact_list(ifindex, side, &all), i = 0;

	while (i < n && !(clsact_is_of(&all[i], at) && prog_is_ours(all[i].name)))
		i++;
	if (i < n)
		*f = all[i];
	free(all);
	return i < n;
}

int clsact_detach(const struct clsact_filter *f)
{
	struct bpf_tc_hook hook = tc_hook(f->ifindex, tc_attach_point(f->side));
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = f->handle, .priority = f->priority);
	int err;

	if (!clsact_attached(f)) /* another program may be in its place */
		return -ENOENT;
	err = bpf_tc_detach(&hook, &opts);
	if (!err && f->handle & HANDLE_MADE)
		remove_unused_qdisc(f->ifindex);
	return err;
}
