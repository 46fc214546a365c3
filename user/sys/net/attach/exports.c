/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/exports.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_link.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "exports.skel.h"
#include "sys/io/clofork.h"
#include "sys/net/attach/fd_offer.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/peer/address.h"

#define PROGS_MAX  64u
#define LOCK_TRIES 10u

static const struct {
	const char *program;
	enum bpf_attach_type type;
} hooks[] = {
	[EXPORTS_ACKS] = {"xbd_fold_tc", (enum bpf_attach_type)TCX_INGRESS},
	[EXPORTS_ACKS_XDP] = {"xbd_fold_xdp", BPF_XDP},
	[EXPORTS_WRITES] = {"xbd_fan_out", (enum bpf_attach_type)TCX_EGRESS},
};

/* The arguments of exports_enter(). */
struct request {
	struct exports_entry *entry;
	enum exports_hook hook;
	int prog;
	unsigned ifindex;
	const struct xbd_endpoint *at;
	char topic[48];
};

static void close_entry(struct exports_entry *e)
{
	struct xbd_endpoint holder = {.port = clsact_port(&e->filter)};

	fd_offer_close(e->offer);
	clofork_close(e->link);
	if (e->filter.ifindex && !endpoint_is_bound(&holder, e->filter.ifindex))
		(void)clsact_detach(&e->filter);
	clofork_close(e->by_port);
	clofork_close(e->exports);
	*e = EXPORTS_NO_ENTRY;
}

/* Programs at a hook of an interface; their number, 0 if this process may not know. */
static uint32_t find_programs(enum exports_hook hook, unsigned ifindex, uint32_t ids[PROGS_MAX])
{
	uint32_t n = PROGS_MAX;

	if (hook == EXPORTS_ACKS_XDP)
		return (ids[0] = find_xdp_prog(ifindex)) != 0;
	return bpf_prog_query((int)ifindex, hooks[hook].type, 0, NULL, ids, &n) ? 0 : n;
}

/* Is a program there whose maps this version knows? Then open them and its link. */
static bool find_shared(struct exports_entry *e, enum exports_hook hook, unsigned ifindex)
{
	uint32_t ids[PROGS_MAX] = {0}, n = find_programs(hook, ifindex, ids);

	for (uint32_t i = 0; i < n; i++) {
		e->by_port = shared_find_map(ids[i], "by_port_1");
		e->exports = e->by_port < 0 ? -1 : shared_find_map(ids[i], "exports_1");
		e->link = e->exports < 0 ? -1 : shared_find_link(ids[i], ifindex);
		if (e->link >= 0)
			return true;
		close_entry(e);
	}
	return false;
}

static int program_of(const struct exports_bpf *skel, enum exports_hook hook)
{
	return bpf_program__fd(bpf_object__find_program_by_name(skel->obj, hooks[hook].program));
}

/* The shared program for one hook, loaded; with the maps of *e if there are any. NULL = errno. */
static struct exports_bpf *load_shared(enum exports_hook hook, const struct exports_entry *e)
{
	struct exports_bpf *skel = exports_bpf__open();
	struct bpf_program *prog = NULL;
	int err = 0;

	if (!skel)
		return NULL;
	while ((prog = bpf_object__next_program(skel->obj, prog)))
		(void)bpf_program__set_autoload(
			prog, !strcmp(bpf_program__name(prog), hooks[hook].program));
	if (e->link >= 0)
		err = bpf_map__reuse_fd(skel->maps.by_port_1, e->by_port)
			      ?: bpf_map__reuse_fd(skel->maps.exports_1, e->exports);
	if (!err)
		err = bpf_load_skeleton(skel->skeleton);
	if (!err) /* the program does not use this map, but others find it there */
		err = bpf_prog_bind_map(program_of(skel, hook), bpf_map__fd(skel->maps.exports_1),
					NULL);
	if (!err)
		return skel;
	exports_bpf__destroy(skel);
	errno = -err;
	return NULL;
}

static int note_version(int exports)
{
	const uint32_t nobody = 0, version = XBD_EXPORTS_VERSION;
	struct xbd_address value = {0};

	memcpy(value.b, &version, sizeof(version));
	return bpf_map_update_elem(exports, &nobody, &value, BPF_ANY);
}

static bool is_outdated(const struct exports_entry *e)
{
	struct xbd_address value;
	const uint32_t nobody = 0;
	uint32_t version = 0;

	if (!bpf_map_lookup_elem(e->exports, &nobody, &value))
		memcpy(&version, value.b, sizeof(version));
	return version < XBD_EXPORTS_VERSION;
}

/* Replaces an older program with that of this version. If that fails the older one stays. */
static void upgrade_shared(const struct exports_entry *e, enum exports_hook hook)
{
	struct exports_bpf *skel = load_shared(hook, e);

	if (skel && !bpf_link_update(e->link, program_of(skel, hook), NULL))
		(void)note_version(e->exports);
	exports_bpf__destroy(skel);
}

/* False if fd is not a socket. */
static bool find_endpoint(int fd, struct xbd_endpoint *at)
{
	struct sockaddr_storage sa = {0};
	socklen_t len = sizeof(sa);

	if (getsockname(fd, (struct sockaddr *)&sa, &len))
		return false;
	*at = address_endpoint(&sa);
	return true;
}

static int attach_shared_filter(struct exports_entry *e, int prog, unsigned ifindex,
				enum tcx_side side)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	struct xbd_endpoint holder;
	const int one = 1;

	e->link = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (e->link < 0)
		return -errno;
	(void)setsockopt(e->link, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one)); /* lo may be down */
	if (bind(e->link, (struct sockaddr *)&sa, sizeof(sa)) || !find_endpoint(e->link, &holder))
		return -errno;
	return clsact_attach(&e->filter, prog, ifindex, side, &holder);
}

static int attach_shared(struct exports_entry *e, enum exports_hook hook, unsigned ifindex)
{
	LIBBPF_OPTS(bpf_link_create_opts, opts,
		    .flags = hook == EXPORTS_ACKS_XDP ? XDP_FLAGS_DRV_MODE : 0);
	struct exports_bpf *skel = load_shared(hook, e);
	int err;

	if (!skel)
		return -errno;
	e->by_port = fcntl(bpf_map__fd(skel->maps.by_port_1), F_DUPFD_CLOEXEC, 0);
	e->exports = fcntl(bpf_map__fd(skel->maps.exports_1), F_DUPFD_CLOEXEC, 0);
	err = e->by_port < 0 || e->exports < 0 ? -errno : note_version(e->exports);
	if (!err) {
		e->link = bpf_link_create(program_of(skel, hook), (int)ifindex, hooks[hook].type,
					  &opts);
		err = e->link < 0 ? e->link : 0;
	}
	if (e->link == -EINVAL && hook != EXPORTS_ACKS_XDP) /* no tcx */
		err = attach_shared_filter(e, program_of(skel, hook), ifindex,
					   (enum tcx_side)hooks[hook].type);
	exports_bpf__destroy(skel);
	if (err)
		close_entry(e);
	return err;
}

static void remove_port(const struct exports_entry *e, uint32_t port)
{
	(void)bpf_map_delete_elem(e->by_port, &port);
	(void)bpf_map_delete_elem(e->exports, &port);
}

/* Take out what killed exports have left. Their ports are free, or `mine`. */
static void remove_dead(const struct exports_entry *e, const struct xbd_endpoint *mine,
			unsigned ifindex)
{
	uint32_t port[XBD_EXPORTS_MAX], n = 0, *before = NULL;

	while (n < XBD_EXPORTS_MAX && !bpf_map_get_next_key(e->exports, before, &port[n]))
		before = &port[n++];
	while (n-- > 0) {
		struct xbd_endpoint at = {.port = htons((uint16_t)port[n])};

		if (!port[n] || bpf_map_lookup_elem(e->exports, &port[n], &at.a))
			continue;
		if (!memcmp(&at, mine, sizeof(at)) || !endpoint_is_bound(&at, ifindex))
			remove_port(e, port[n]);
	}
}

static int enter_port(const struct exports_entry *e, int prog, const struct xbd_address *at,
		      uint32_t port)
{
	/* an export that listens there at another address of this host keeps its entry */
	int err = bpf_map_update_elem(e->exports, &port, at, BPF_NOEXIST);

	XBD_ASSERT(port);
	if (err)
		return err;
	err = bpf_map_update_elem(e->by_port, &port, &prog, BPF_ANY);
	if (err)
		remove_port(e, port);
	return err;
}

static int add_port(struct exports_entry *e, int prog, const struct xbd_endpoint *at)
{
	int err = enter_port(e, prog, &at->a, ntohs(at->port));

	e->port = err ? 0 : ntohs(at->port);
	return err;
}

void exports_set_more(struct exports_entry *e, int prog, const struct xbd_address *at,
		      const uint16_t ports[XBD_SOCKETS_MAX - 1])
{
	for (unsigned i = 0; e->link >= 0 && i < XBD_SOCKETS_MAX - 1; i++) {
		uint32_t port = ntohs(ports[i]);
		struct xbd_address old;

		if (e->more[i] == port)
			continue;
		if (e->more[i])
			remove_port(e, e->more[i]);
		if (port && !bpf_map_lookup_elem(e->exports, &port, &old) &&
		    !memcmp(&old, at, sizeof(old))) /* a killed export had this socket's place */
			remove_port(e, port);
		e->more[i] = port && !enter_port(e, prog, at, port) ? (uint16_t)port : 0;
	}
}

/* Enters the program into the entry's maps, or closes the entry. */
static bool join(const struct request *r)
{
	struct exports_entry *e = r->entry;

	if (is_outdated(e))
		upgrade_shared(e, r->hook);
	remove_dead(e, r->at, r->ifindex);
	if (!add_port(e, r->prog, r->at))
		return true;
	close_entry(e);
	return false;
}

/* The offered program may have been detached. That of a filter cannot be upgraded. */
static bool is_usable(const struct request *r)
{
	struct exports_entry *e = r->entry;
	struct xbd_endpoint holder;

	if (!find_endpoint(e->link, &holder))
		return shared_link_is_attached(e->link);
	return !is_outdated(e) &&
	       clsact_find(&e->filter, r->ifindex, (enum tcx_side)hooks[r->hook].type, &holder);
}

static bool join_offered(void *ctx, const int fds[OFFER_FDS])
{
	const struct request *r = ctx;

	*r->entry = (struct exports_entry){.link = fds[0], .by_port = fds[1], .exports = fds[2]};
	if (is_usable(r))
		return join(r);
	close_entry(r->entry);
	return false;
}

int exports_enter(struct exports_entry *e, enum exports_hook hook, int prog,
		  const struct iface *iface, const struct xbd_endpoint *at)
{
	struct request r = {e, hook, prog, iface->index, at};
	int lock = -EBUSY, err = 0;
	bool joined = false;

	*e = EXPORTS_NO_ENTRY;
	snprintf(r.topic, sizeof(r.topic), "exports_1/%u/%s", iface->index, hooks[hook].program);
	/* The lock's holder may be about to attach the program. But it may also be stopped, and a
	 * second program only costs a little time for each packet. */
	for (unsigned i = 0; i < LOCK_TRIES && lock == -EBUSY && !joined; i++) {
		lock = shared_lock(SHARED_LOCK_SHORT_MS);
		joined = (find_shared(e, hook, iface->index) && join(&r)) ||
			 fd_offer_find(r.topic, join_offered, &r);
	}
	if (!joined)
		err = attach_shared(e, hook, iface->index) ?: add_port(e, prog, at);
	if (err)
		close_entry(e);
	else
		e->offer = fd_offer_open(r.topic, (int[]){e->link, e->by_port, e->exports});
	clofork_set(e->link);
	clofork_set(e->by_port);
	clofork_set(e->exports);
	shared_unlock(lock);
	return err;
}

void exports_leave(struct exports_entry *e)
{
	/* The qdisc must not be removed while another export attaches a filter. */
	int lock = e->filter.ifindex ? shared_lock(SHARED_LOCK_SHORT_MS) : -1;

	exports_set_more(e, -1, NULL, (const uint16_t[XBD_SOCKETS_MAX - 1]){0});
	if (e->link >= 0)
		remove_port(e, e->port);
	close_entry(e);
	shared_unlock(lock);
}

bool exports_is_entered(const struct exports_entry *e)
{
	uint32_t id;

	return (e->filter.ifindex ? clsact_attached(&e->filter)
				  : shared_link_is_attached(e->link)) &&
	       !bpf_map_lookup_elem(e->by_port, &e->port, &id);
}
