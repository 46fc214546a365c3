/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/xdp_prog.h"

#include <bpf/bpf.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>
#include <xdp/libxdp.h>

#include "base/crc32c.h"
#include "base/error.h"
#include "sys/io/clofork.h"
#include "sys/net/attach/attach.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/netlink/steering.h"
#include "xdp_node.skel.h"

/* ---- the program itself ---- */

static struct xbd_about about_ours(void)
{
	size_t len;
	const void *elf = xdp_node__elf_bytes(&len);

	return (struct xbd_about){.layout = XBD_MAPS_LAYOUT,
				  .program = (uint64_t)len << 32 | crc32c(0, elf, len)};
}

static struct xbd_about read_about(const struct xdp_prog *x)
{
	struct xbd_about about = {0};
	uint32_t zero = 0;

	(void)bpf_map_lookup_elem(x->maps.fd[MAP_ABOUT], &zero, &about);
	return about;
}

static int bind_state(struct xdp_prog *x, int prog_fd)
{
	LIBBPF_OPTS(bpf_map_create_opts, opts, .map_flags = BPF_F_MMAPABLE);

	if (x->state_fd < 0)
		x->state_fd = bpf_map_create(BPF_MAP_TYPE_ARRAY, XBD_PORT_MAP, sizeof(uint32_t),
					     sizeof(struct xbd_port), 1, &opts);
	return x->state_fd < 0 ? x->state_fd : bpf_prog_bind_map(prog_fd, x->state_fd, NULL);
}

/*
 * Takes the maps that a loaded program has brought along. By the map `about`, which the program
 * itself does not use, others find out what it is.
 */
static int label_program(struct xdp_prog *x, const struct xdp_node *skel)
{
	struct xbd_about about = about_ours();
	int prog = bpf_program__fd(skel->progs.xbd_node);
	uint32_t zero = 0;
	int err = node_maps_of_object(&x->maps, skel->obj), fd = x->maps.fd[MAP_ABOUT];

	if (!err)
		err = bpf_prog_bind_map(prog, fd, NULL) ?: bind_state(x, prog);
	about.flows = shared_map_id(x->maps.fd[MAP_FLOWS]);
	return err ? err : bpf_map_update_elem(fd, &zero, &about, BPF_ANY);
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

/* A member of a dispatcher is a program of another type, which libxdp loads itself. */
static int join_dispatcher(struct xdp_prog *x)
{
	DECLARE_LIBXDP_OPTS(xdp_program_opts, opts, .prog_name = PROG_NODE);
	enum xdp_attach_mode mode = x->is_native ? XDP_MODE_NATIVE : XDP_MODE_SKB;
	struct xdp_program *p;
	struct xdp_node *skel;
	int err = open_skeleton(x, &skel);

	if (err)
		return err;
	opts.obj = skel->obj;
	p = xdp_program__create(&opts);
	err = (int)libxdp_get_error(p);
	if (!err) {
		(void)xdp_program__set_xdp_frags_support(p,
							 true); /* it ignores the section's name */
		err = xdp_program__attach(p, (int)x->iface.index, mode, 0);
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
 * way. Without that, or a BPF file system, libxdp would attach the bare program. Generic XDP gets
 * none, so that it ends with its daemons and leaves room for native XDP.
 */
static bool start_dispatcher(struct xdp_prog *x, struct reason *why)
{
	char refusal[128];
	int err;

	if (rights_missing(RIGHT(CAP_SYS_ADMIN)) || !pins_are_possible() ||
	    libbpf_probe_bpf_prog_type(BPF_PROG_TYPE_EXT, NULL) != 1)
		return false;
	x->is_native = true;
	(void)bpf_take_refusal(refusal, sizeof(refusal));
	err = join_dispatcher(x);
	x->is_refused =
		err && bpf_take_refusal(refusal, sizeof(refusal)) && is_driver_at_fault(&x->iface);
	if (x->is_refused)
		EXPLAIN(why, NONE, "native XDP on %s: %s", x->iface.name,
			refusal[0] ? refusal : xbd_strerror(err));
	return !err;
}

/* A process that may not open the program again must let it end. */
static void keep_link(const struct xdp_prog *x)
{
	if (x->is_native && !rights_missing(RIGHT(CAP_SYS_ADMIN)))
		(void)pins_keep_link(x->link);
}

/* ---- attaching ---- */

/* Unlike libxdp, this has the verifier's message. */
static int load_program(struct xdp_prog *x, struct xdp_node **skel, struct reason *why)
{
	int err = open_skeleton(x, skel);

	if (!err)
		err = bpf_load_skeleton((*skel)->skeleton) ?: label_program(x, *skel);
	if (!err)
		return 0;
	xdp_node__destroy(*skel);
	return bpf_load_failed(err, "the XDP program", why);
}

static int attach_in_mode(struct xdp_prog *x, const struct xdp_node *skel, bool native,
			  struct reason *why)
{
	struct attachment hook;
	int err;

	x->is_native = native;
	err = attach_xdp(&hook, bpf_program__fd(skel->progs.xbd_node), &x->iface, native, why);
	x->link = hook.link_fd;
	x->is_refused |= err && native && is_driver_at_fault(&x->iface);
	return err;
}

static void mark_temporary(const struct xdp_prog *x)
{
	const struct xbd_port state = {.is_temporary = 1};

	(void)bpf_map_update_elem(x->state_fd, &(uint32_t){0}, &state, BPF_ANY);
}

static bool is_temporary(const struct xdp_prog *x)
{
	struct xbd_port state = {0};

	(void)bpf_map_lookup_elem(x->state_fd, &(uint32_t){0}, &state);
	return state.is_temporary;
}

/* The driver gets one request: ice stops its port before it refuses. */
static int start_program(struct xdp_prog *x, const struct xdp_wish *wish, struct reason *why)
{
	struct xdp_node *skel;
	int err;

	if (wish->native && !wish->is_temporary && start_dispatcher(x, why))
		return 0;
	err = load_program(x, &skel, why);
	if (err)
		return err;
	err = wish->native && !x->is_refused ? attach_in_mode(x, skel, true, why) : -EOPNOTSUPP;
	if (x->is_refused) /* callers would try again after EBUSY or ENOMEDIUM */
		err = -EOPNOTSUPP;
	if (err && err != -EBUSY && err != -EPERM && wish->generic)
		err = attach_in_mode(x, skel, false, why);
	if (!err && wish->is_temporary) /* others are locked out until then */
		mark_temporary(x);
	else if (!err)
		keep_link(x);
	xdp_node__destroy(skel);
	return err;
}

static int join_others(struct xdp_prog *x, struct reason *why)
{
	struct xdp_node *skel;
	int err = load_program(x, &skel, why);

	if (err)
		return err;
	xdp_node__destroy(skel);
	err = join_dispatcher(x);
	if (err)
		EXPLAIN(why, XDP_DISPATCHER_CLOSED,
			"cannot join the XDP programs on %s: %s (the kernel must allow freplace)",
			x->iface.name, xbd_strerror(err));
	return err ? -EBUSY : 0; /* nothing else can be attached while they are there */
}

/* ---- sharing ---- */

static int replace_link(struct xdp_prog *x)
{
	struct xdp_node *skel;
	int err = open_skeleton(x, &skel);

	if (err)
		return err;
	err = bpf_load_skeleton(skel->skeleton);
	if (!err)
		err = bpf_link_update(x->link, bpf_program__fd(skel->progs.xbd_node), NULL);
	if (!err)
		err = label_program(x, skel);
	xdp_node__destroy(skel);
	return err;
}

/* The new one comes first: there is no moment without. */
static int replace_member(struct xdp_prog *x, uint32_t old)
{
	return join_dispatcher(x) ?: detach_member(x->iface.index, old);
}

/* These drivers reset the port even then, so another version's program stays. */
static bool should_replace(const struct xdp_prog *x, const struct xbd_about *theirs)
{
	char driver[32];

	if (theirs->program == about_ours().program)
		return false;
	steering_driver(x->iface.name, driver, sizeof(driver));
	return strcmp(driver, "bnxt_en") != 0 && strcmp(driver, "igc") != 0;
}

static int explain_other_version(const struct xdp_prog *x, struct reason *why)
{
	EXPLAIN(why, XDP_OTHER_VERSION,
		"%s is used by another xbd daemon's XDP program, of a version that cannot be "
		"shared: restart the other daemons with this version",
		x->iface.name);
	return -EBUSY;
}

static int share_program(struct xdp_prog *x, uint32_t id, bool is_member,
			 const struct xbd_endpoint *at, struct reason *why)
{
	struct xbd_about theirs = {0};

	x->state_fd = shared_find_map(id, XBD_PORT_MAP);
	if (x->state_fd >= 0 && !node_maps_of_program(&x->maps, id))
		theirs = read_about(x);
	if (theirs.layout != XBD_MAPS_LAYOUT) {
		node_maps_close(&x->maps);
		if (is_member && prog_is_orphan(id, x->iface.index, at))
			return join_others(x, why) ?: detach_member(x->iface.index, id);
		return explain_other_version(x, why);
	}
	if (!is_member)
		x->link = clofork_set(shared_find_link(id, x->iface.index));
	if (!is_member && x->link < 0)
		return explain_other_version(x, why);
	if (is_temporary(x)) {
		EXPLAIN(why, XDP_PENDING, "xbd host is testing %s", x->iface.name);
		return XDP_NOT_ATTACHED;
	}
	if (!is_member)
		keep_link(x);
	/* both versions work with these maps: it is no harm if the new one cannot be loaded */
	if (should_replace(x, &theirs))
		(void)(is_member ? replace_member(x, id) : replace_link(x));
	return 0;
}

static int explain_absence(const struct xdp_prog *x, struct reason *why)
{
	EXPLAIN(why, BPF_DETACHED, "the XDP program was detached from %s", x->iface.name);
	return XDP_NOT_ATTACHED;
}

static int attach_or_share(struct xdp_prog *x, const struct xdp_wish *wish,
			   const struct xbd_endpoint *at, struct reason *why)
{
	bool may_attach = wish->native || wish->generic;
	char name[BPF_OBJ_NAME_LEN] = "";
	struct link_info link;
	uint32_t member;

	if (link_read(x->iface.index, &link))
		return FAIL_WITH(why, -ENODEV, "%s does not exist", x->iface.name);
	if (!link.xdp_id)
		return may_attach ? start_program(x, wish, why) : explain_absence(x, why);
	x->is_native = !link.is_xdp_generic;
	if (read_prog_name(link.xdp_id, name) == -EPERM) {
		EXPLAIN(why, BPF_NO_CAPABILITY,
			"sharing the XDP program on %s needs CAP_SYS_ADMIN or its owner: start the "
			"unit xbd-host, or \"xbd host serve\"",
			x->iface.name);
		return -EBUSY; /* not for good: the owner may start */
	}
	if (!strcmp(name, PROG_NODE))
		return share_program(x, link.xdp_id, false, at, why);
	member = find_dispatched(x->iface.index);
	if (member)
		return share_program(x, member, true, at, why);
	if (!has_dispatcher(x->iface.index))
		return explain_occupied(&x->iface, link.xdp_id, why);
	return may_attach ? join_others(x, why) : explain_absence(x, why);
}

struct xdp_prog *xdp_prog_new(const struct iface *iface)
{
	struct rlimit unlimited = {RLIM_INFINITY, RLIM_INFINITY};
	struct xdp_prog *x = malloc(sizeof(*x));

	if (!x)
		return NULL;
	bpf_be_silent();
	/* refused without CAP_SYS_RESOURCE; only old kernels or missing CAP_IPC_LOCK need it */
	(void)setrlimit(RLIMIT_MEMLOCK, &unlimited);
	*x = (struct xdp_prog){.iface = *iface, .link = -1, .state_fd = -1};
	node_maps_init(&x->maps);
	return x;
}

int xdp_prog_finish(struct xdp_prog *x)
{
	void *p = mmap(NULL, sizeof(*x->state), PROT_READ | PROT_WRITE, MAP_SHARED, x->state_fd, 0);

	if (p == MAP_FAILED)
		return -errno;
	x->state = p;
	if (x->link < 0)
		(void)xdp_prog_attached(x);
	return 0;
}

static int attach_locked(struct xdp_prog **out, const struct xdp_wish *wish,
			 const struct xbd_endpoint *at, struct link_change *change,
			 struct reason *why)
{
	int lock = shared_lock(change ? SHARED_LOCK_LONG_MS : 0), err;
	struct xdp_prog *x;

	if (lock < 0)
		return FAIL_WITH(why, change ? -EBUSY : XDP_PENDING,
				 "another process is changing the XDP program on %s",
				 wish->iface.name);
	x = xdp_prog_new(&wish->iface);
	err = x ? attach_or_share(x, wish, at ?: &(struct xbd_endpoint){0}, why)
		: FAIL_WITH(why, -ENOMEM, "out of memory");
	if (!err && (err = xdp_prog_finish(x)))
		EXPLAIN(why, NONE, "cannot use the maps of the XDP program on %s: %s",
			wish->iface.name, xbd_strerror(err));
	shared_unlock(lock);
	if (change)
		change->is_xdp_refused = x && x->is_refused;
	if (err)
		xdp_prog_close(x);
	else
		*out = x;
	return err;
}

int xdp_prog_attach(struct xdp_prog **out, const struct xdp_wish *wish,
		    const struct xbd_endpoint *at, struct link_change *change, struct reason *why)
{
	bool may_reset = change && wish->native && !rights_missing(RIGHTS_BPF) &&
			 !find_xdp_prog(wish->iface.index);
	int err;

	*why = (struct reason){0};
	if (change && !change->was_active) /* else the mark is that of the caller's change */
		link_change_recover(wish->iface.index);
	if (may_reset && !link_change_begin(change, wish->iface.index)) {
		EXPLAIN(why, XDP_PAUSED,
			"%s is left alone, because another member of its bond has not come back",
			wish->iface.name);
		return XDP_NOT_ATTACHED;
	}
	err = attach_locked(out, wish, at, change, why);
	if (may_reset)
		link_change_end(change);
	return err;
}

void xdp_prog_close(struct xdp_prog *x)
{
	if (!x)
		return;
	if (x->state)
		munmap(x->state, sizeof(*x->state));
	if (x->state_fd >= 0)
		close(x->state_fd);
	clofork_close(x->link);
	node_maps_close(&x->maps);
	free(x);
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

/*
 * A program that joins or leaves a dispatcher puts a new one in its place: only then this function
 * looks into it. The owner does that for its daemons, which may lack the rights.
 */
bool xdp_prog_attached(struct xdp_prog *x)
{
	uint32_t there;

	if (x->state->released_ns == XBD_PORT_DETACHED)
		return false;
	if (x->link >= 0)
		return shared_link_is_attached(x->link);
	there = find_xdp_prog(x->iface.index);
	if (!there || there == x->dispatcher || x->is_from_owner)
		return there;
	if (!has_our_maps(x, find_dispatched(x->iface.index)))
		return false;
	find_member_ahead(x->iface.index, x->state->ahead, sizeof(x->state->ahead));
	x->dispatcher = there;
	return true;
}

int xdp_prog_pin(struct xdp_prog *x, const char *dir)
{
	int err = pins_create(dir, x->maps.fd[MAP_STORES], x->maps.fd[MAP_FENCES],
			      x->maps.fd[MAP_STATS]);

	if (!err)
		snprintf(x->pins, sizeof(x->pins), "%s", dir);
	return err;
}

void xdp_prog_unpin(struct xdp_prog *x)
{
	if (x->pins[0])
		(void)pins_remove(x->pins);
	x->pins[0] = 0;
}
