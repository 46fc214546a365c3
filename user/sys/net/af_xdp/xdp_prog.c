/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/xdp_prog.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <linux/if_link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>
#include <xdp/libxdp.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "sys/io/clofork.h"
#include "sys/net/attach/attach.h"
#include "sys/net/attach/pins.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/peer/address.h"
#include "xdp_node.skel.h"

struct xdp_prog {
	struct node_maps maps;
	struct iface iface;
	struct attachment hook;	 /* alone on the interface ... */
	bool dispatched;	 /* ... or in its dispatcher */
	uint32_t dispatcher;	 /* id of the one that we were seen in; 0 = none yet */
	uint32_t flows;		 /* xbd_about.flows when we joined */
	char pins[PIN_PATH_MAX]; /* directory, "" = none */
};

/* ---- the program itself ---- */

static struct xbd_about about_ours(void)
{
	size_t len;
	const void *elf = xdp_node__elf_bytes(&len);

	return (struct xbd_about){.layout = XBD_MAPS_LAYOUT,
				  .program = (uint64_t)len << 32 | crc32c(0, elf, len)};
}

/*
 * Takes the maps that a loaded program has brought along. By the map `about`, which the program
 * itself does not use, others find out what it is.
 */
static int label_program(struct xdp_prog *x, const struct xdp_node *skel)
{
	struct xbd_about about = about_ours();
	uint32_t zero = 0;
	int err = node_maps_of_object(&x->maps, skel->obj), fd = x->maps.fd[MAP_ABOUT];

	if (!err)
		err = bpf_prog_bind_map(bpf_program__fd(skel->progs.xbd_node), fd, NULL);
	about.flows = shared_map_id(x->maps.fd[MAP_FLOWS]);
	return err ? err : bpf_map_update_elem(fd, &zero, &about, BPF_ANY);
}

static uint32_t attached_flows(const struct xdp_prog *x)
{
	struct xbd_about about = {0};
	uint32_t zero = 0;

	(void)bpf_map_lookup_elem(x->maps.fd[MAP_ABOUT], &zero, &about);
	return about.flows;
}

/* The program with the maps of x, if those are open. */
static int open_skeleton(const struct xdp_prog *x, struct xdp_node **skel)
{
	int err = 0;

	*skel = xdp_node__open();
	if (!*skel)
		return -errno;
	if (x->maps.fd[MAP_ABOUT] >= 0)
		err = node_maps_reuse(&x->maps, (*skel)->obj);
	if (!err)
		return 0;
	xdp_node__destroy(*skel);
	*skel = NULL;
	return err;
}

/* ---- in a dispatcher ---- */

static bool is_native(unsigned ifindex)
{
	LIBBPF_OPTS(bpf_xdp_query_opts, opts);

	return !bpf_xdp_query((int)ifindex, 0, &opts) && opts.attach_mode != XDP_ATTACHED_SKB;
}

/* A member of a dispatcher is a program of another type, which libxdp loads itself. */
static int join_dispatcher(struct xdp_prog *x, bool native)
{
	DECLARE_LIBXDP_OPTS(xdp_program_opts, opts, .prog_name = PROG_NODE);
	enum xdp_attach_mode mode = native ? XDP_MODE_NATIVE : XDP_MODE_SKB;
	struct xdp_program *p;
	struct xdp_node *skel;
	int err = open_skeleton(x, &skel);

	if (err)
		return err;
	opts.obj = skel->obj;
	p = xdp_program__create(&opts);
	err = (int)libxdp_get_error(p);
	if (!err) {
		err = xdp_program__attach(p, (int)x->iface.index, mode, 0);
		/* without a dispatcher, as libxdp may do it, the program would outlive us alone */
		if (!err && (!find_dispatched(x->iface.index) || label_program(x, skel))) {
			(void)xdp_program__detach(p, (int)x->iface.index, mode, 0);
			err = -EOPNOTSUPP;
		}
		xdp_program__close(p);
	}
	xdp_node__destroy(skel);
	return err;
}

/*
 * Behind a dispatcher of our own others can join us later. It takes a kernel that lets programs
 * replace functions of others, which libbpf finds out by loading one that is refused in a certain
 * way. Who may not look at the programs of others could neither share it nor take it off again.
 */
static bool start_dispatcher(struct xdp_prog *x, bool native)
{
	return !rights_missing(RIGHT(CAP_SYS_ADMIN)) &&
	       libbpf_probe_bpf_prog_type(BPF_PROG_TYPE_EXT, NULL) == 1 &&
	       !join_dispatcher(x, native);
}

/* ---- the first daemon attaches it ---- */

static int start_program(struct xdp_prog *x, bool dispatcher, bool native, struct reason *why)
{
	struct xdp_node *skel;
	int err = open_skeleton(x, &skel);

	if (!err) {
		err = xdp_node__load(skel);
		if (!err)
			err = label_program(x, skel);
	}
	if (err) {
		xdp_node__destroy(skel);
		return bpf_load_failed(err, "the XDP program", why);
	}
	if (dispatcher) {
		err = join_dispatcher(x, is_native(x->iface.index));
		if (err)
			EXPLAIN(why, XDP_DISPATCHER_CLOSED,
				"cannot join the XDP programs on %s: %s (the kernel must allow "
				"freplace)",
				x->iface.name, xbd_strerror(err));
		err = err ? -EBUSY : 0; /* nothing else can be attached while they are there */
		x->dispatched = !err;
	} else if (start_dispatcher(x, native)) {
		x->dispatched = true;
	} else {
		err = attach_xdp(&x->hook, bpf_program__fd(skel->progs.xbd_node), &x->iface, native,
				 why);
	}
	xdp_node__destroy(skel);
	return err;
}

/* ---- the others join ---- */

static int replace_link(struct xdp_prog *x)
{
	struct xdp_node *skel;
	int err = open_skeleton(x, &skel);

	if (err)
		return err;
	err = xdp_node__load(skel);
	if (!err)
		err = bpf_link_update(x->hook.link_fd, bpf_program__fd(skel->progs.xbd_node), NULL);
	if (!err)
		err = label_program(x, skel);
	xdp_node__destroy(skel);
	return err;
}

/* The new one comes first: there is no moment without. */
static int replace_member(struct xdp_prog *x, uint32_t old)
{
	int err = join_dispatcher(x, is_native(x->iface.index));

	return err ? err : detach_member(x->iface.index, old);
}

static int explain_other_version(const struct xdp_prog *x, struct reason *why)
{
	EXPLAIN(why, XDP_OTHER_VERSION,
		"%s is used by another xbd daemon's XDP program, of a version that cannot be "
		"shared: restart the other daemons with this version",
		x->iface.name);
	return -EBUSY;
}

static int explain_mode(const struct xdp_prog *x, bool native, struct reason *why)
{
	EXPLAIN(why, NONE, "other stores on this machine use XDP on %s %s", x->iface.name,
		native ? "in generic mode" : "in native mode");
	return native ? -EOPNOTSUPP : -EBUSY;
}

static int share_program(struct xdp_prog *x, uint32_t id, bool native, struct reason *why)
{
	struct xbd_about ours = about_ours(), theirs = {0};
	uint32_t zero = 0;
	int err = node_maps_of_program(&x->maps, id);

	if (!err)
		err = bpf_map_lookup_elem(x->maps.fd[MAP_ABOUT], &zero, &theirs);
	if (err || theirs.layout != ours.layout)
		return explain_other_version(x, why);
	if (is_native(x->iface.index) != native)
		return explain_mode(x, native, why);
	if (!x->dispatched) {
		x->hook.link_fd = shared_find_link(id, x->iface.index);
		if (x->hook.link_fd < 0)
			return explain_other_version(x, why);
	}
	/* both versions work with these maps: it is no harm if the new one cannot be loaded */
	if (theirs.program != ours.program)
		(void)(x->dispatched ? replace_member(x, id) : replace_link(x));
	return 0;
}

static int attach_or_share(struct xdp_prog *x, const struct xbd_endpoint *at, bool native,
			   struct reason *why)
{
	uint32_t there = find_xdp_prog(x->iface.index), member;
	char name[BPF_OBJ_NAME_LEN] = "";

	if (there && detach_dispatched(x->iface.index, at)) /* killed daemons' place in it */
		there = find_xdp_prog(x->iface.index);
	if (!there)
		return start_program(x, false, native, why);
	if (read_prog_name(there, name) == -EPERM) {
		(void)rights_refused(-EPERM, "sharing the attached XDP program",
				     RIGHT(CAP_SYS_ADMIN), why);
		return -EBUSY; /* not for good: whoever attached it may leave */
	}
	if (!strcmp(name, PROG_NODE))
		return share_program(x, there, native, why);
	member = find_dispatched(x->iface.index);
	x->dispatched = member != 0;
	if (member)
		return share_program(x, member, native, why);
	if (!has_dispatcher(x->iface.index))
		return explain_occupied(&x->iface, there, why);
	return start_program(x, true, native, why);
}

int xdp_prog_attach(struct xdp_prog **out, const struct iface *iface, const struct xbd_endpoint *at,
		    bool native, struct reason *why)
{
	struct rlimit unlimited = {RLIM_INFINITY, RLIM_INFINITY};
	struct xdp_prog *x = calloc(1, sizeof(*x));
	int err;

	if (!x)
		return -ENOMEM;
	bpf_be_silent();
	/* refused without CAP_SYS_RESOURCE; only old kernels or missing CAP_IPC_LOCK need it */
	(void)setrlimit(RLIMIT_MEMLOCK, &unlimited);
	x->hook = ATTACHMENT_NONE;
	x->iface = *iface;
	node_maps_init(&x->maps);
	err = attach_or_share(x, at, native, why);
	if (err) {
		xdp_prog_leave(x, false);
		return err;
	}
	x->flows = attached_flows(x);
	*out = x;
	return 0;
}

void xdp_prog_leave(struct xdp_prog *x, bool last)
{
	if (!x)
		return;
	if (last && x->pins[0])
		(void)pins_remove(x->pins);
	if (last && x->dispatched)
		(void)detach_dispatched(x->iface.index, NULL);
	if (last)
		attachment_close(&x->hook);
	else
		clofork_close(x->hook.link_fd);
	node_maps_close(&x->maps);
	free(x);
}

const struct node_maps *xdp_prog_maps(const struct xdp_prog *x)
{
	return &x->maps;
}

/* Is that the program with our maps? */
static bool has_our_maps(const struct xdp_prog *x, uint32_t prog_id)
{
	int about = shared_find_map(prog_id, "about");
	bool same = about >= 0 && shared_map_id(about) == shared_map_id(x->maps.fd[MAP_ABOUT]);

	if (about >= 0)
		close(about);
	return same;
}

/* A program that joins or leaves a dispatcher puts a new one in its place: only then this function
 * looks into it. */
bool xdp_prog_attached(struct xdp_prog *x)
{
	uint32_t there = 0;

	if (!x->dispatched)
		return attachment_is_active(&x->hook);
	there = find_xdp_prog(x->iface.index);
	if (!there)
		return false;
	if (there == x->dispatcher)
		return true;
	if (!has_our_maps(x, find_dispatched(x->iface.index)))
		return false;
	x->dispatcher = there;
	return true;
}

bool xdp_prog_lost_maps(const struct xdp_prog *x)
{
	return attached_flows(x) != x->flows;
}

bool xdp_prog_dispatched(const struct xdp_prog *x)
{
	return x->dispatched;
}

int xdp_prog_pin(struct xdp_prog *x, const char *dir)
{
	int err = pins_create(dir, x->maps.fd[MAP_STORES], x->maps.fd[MAP_FENCES],
			      x->maps.fd[MAP_STATS]);

	if (!err)
		snprintf(x->pins, sizeof(x->pins), "%s", dir);
	return err;
}
