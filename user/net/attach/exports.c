/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/attach/exports.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_link.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "exports.skel.h"
#include "io/clofork.h"
#include "net/attach/clsact.h"
#include "net/attach/programs.h"
#include "net/attach/shared.h"

#define PROGS_MAX 64u

static const struct {
	const char *program;
	enum bpf_attach_type type;
} hooks[] = {
	[EXPORTS_ACKS] = {"xbd_fold_tc", (enum bpf_attach_type)TCX_INGRESS},
	[EXPORTS_ACKS_XDP] = {"xbd_fold_xdp", BPF_XDP},
	[EXPORTS_WRITES] = {"xbd_fan_out", (enum bpf_attach_type)TCX_EGRESS},
};

static void close_entry(struct exports_entry *e)
{
	clofork_close(e->link);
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
		err = exports_bpf__load(skel);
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

/* Put the program of this version in the place of an older one. If that fails the older one stays.
 */
static void upgrade_shared(const struct exports_entry *e, enum exports_hook hook)
{
	struct exports_bpf *skel;
	struct xbd_address value;
	const uint32_t nobody = 0;
	uint32_t version = 0;

	if (!bpf_map_lookup_elem(e->exports, &nobody, &value))
		memcpy(&version, value.b, sizeof(version));
	if (version >= XBD_EXPORTS_VERSION)
		return;
	skel = load_shared(hook, e);
	if (skel && !bpf_link_update(e->link, program_of(skel, hook), NULL))
		(void)note_version(e->exports);
	exports_bpf__destroy(skel);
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

static int add_port(struct exports_entry *e, int prog, const struct xbd_endpoint *at)
{
	uint32_t port = ntohs(at->port);
	/* an export that listens there at another address of this host keeps its entry */
	int err = bpf_map_update_elem(e->exports, &port, &at->a, BPF_NOEXIST);

	XBD_ASSERT(port);
	if (err)
		return err;
	err = bpf_map_update_elem(e->by_port, &port, &prog, BPF_ANY);
	if (err)
		remove_port(e, port);
	else
		e->port = port;
	return err;
}

int exports_enter(struct exports_entry *e, enum exports_hook hook, int prog,
		  const struct iface *iface, const struct xbd_endpoint *at)
{
	/* Without the lock two exports may attach a program each, which costs a little time for
	 * each packet: so nobody waits for it for long. */
	int lock = shared_lock(SHARED_LOCK_SHORT_MS), err = -ENOENT;

	*e = EXPORTS_NO_ENTRY;
	if (find_shared(e, hook, iface->index)) {
		upgrade_shared(e, hook);
		remove_dead(e, at, iface->index);
		err = add_port(e, prog, at);
		if (err)
			close_entry(e);
	}
	if (err)
		err = attach_shared(e, hook, iface->index) ?: add_port(e, prog, at);
	if (err)
		close_entry(e);
	clofork_set(e->link);
	clofork_set(e->by_port);
	clofork_set(e->exports);
	shared_unlock(lock);
	return err;
}

void exports_leave(struct exports_entry *e)
{
	if (e->link >= 0)
		remove_port(e, e->port);
	close_entry(e);
}

bool exports_is_entered(const struct exports_entry *e)
{
	uint32_t id;

	return shared_link_is_attached(e->link) && !bpf_map_lookup_elem(e->by_port, &e->port, &id);
}
