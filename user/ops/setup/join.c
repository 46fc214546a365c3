/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/setup/join.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/query/daemons.h"
#include "ops/host/content.h"
#include "ops/host/flush_time.h"
#include "ops/members/adopt.h"
#include "ops/members/preflight.h"
#include "ops/node/node.h"
#include "ops/unit.h"
#include "ops/volume/class.h"
#include "sys/io/disk.h"
#include "sys/io/file.h"
#include "sys/keys/keys.h"

#define SLOW_FLUSH_MS  0.5
#define FIRST_REPLY_MS 30000u
#define NO_PORT	       1

/* Every machine of a cluster has the same key: one made here would only fit the first of them. */
static int check_key(const struct setup *u)
{
	const char *path = keys_path(u->conf->key_file);
	char why[CONF_WHY_MAX];
	struct keys_file f;
	int err;

	if (access(path, F_OK))
		return cluster_fail(
			u->cl, -ENOENT,
			"no key file %s: copy it from another machine of the cluster, or "
			"create it with \"xbd key new\" if this is the first machine",
			path);
	err = keys_read(path, &f, why, sizeof(why));
	explicit_bzero(&f, sizeof(f));
	return err ? cluster_fail(u->cl, -EIO, "%s", why) : 0;
}

static bool holds_store(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	char what[80];
	int found;

	if (fd < 0)
		return false;
	found = content_find(fd, what, sizeof(what));
	close(fd);
	return found == CONTENT_STORE;
}

/* Before a disk is formatted in vain. */
static int check_daemon(const struct setup *u, const struct join_request *r)
{
	char address[XBD_ADDR_TEXT];

	if (addresses_find_absent(r->listen ?: "", address))
		return cluster_fail(u->cl, -EINVAL,
				    "--listen: this machine does not have the address %s", address);
	return setup_check_xbdd(u->cl);
}

enum daemon { DAEMON_NONE, DAEMON_OTHER, DAEMON_RIGHT };

/* Does the daemon of that name serve this store at this address? A disk that is replaced leaves the
 * daemon of the old one behind. */
static enum daemon find_daemon(const struct setup *u, const struct host_seat *seat)
{
	enum daemon found = DAEMON_NONE;
	struct reports daemons;

	(void)daemons_query(&daemons, u->conf->run_dir, seat->name, "status");
	FOR_EACH (r, daemons) {
		const struct daemon_status *s = r->status;

		if (!s || !*s->store.uuid) /* no node, or its store is being opened */
			continue;
		found = !strcmp(s->store.uuid, UUID_TEXT(&seat->store)) && !s->store.failed &&
					!strcmp(s->listen, seat->listen)
				? DAEMON_RIGHT
				: DAEMON_OTHER;
	}
	reports_free(&daemons);
	return found;
}

static int start_daemon(const struct setup *u, const struct host_seat *seat)
{
	bool other = find_daemon(u, seat) == DAEMON_OTHER;
	int err = unit_start(u->cl, other ? "restart" : "start", "xbdd", seat->name);

	if (err)
		return err;
	if (find_daemon(u, seat) == DAEMON_RIGHT)
		return 0;
	return cluster_fail(
		u->cl, -EIO,
		"xbdd@%s is running but does not serve this store at %s: see \"xbd status %s\". If "
		"an xbdd of that name was started manually, stop it and run this command again",
		seat->name, seat->listen, seat->name);
}

/* Before anything is formatted. A disk that works may hold the last copy of some data. */
static int stop_replaced(const struct setup *u, const struct join_request *r, bool formats)
{
	const char *name = r->replaces, *path = r->store.path;
	struct xbd_conf conf = *u->conf;
	struct reports daemons;
	bool works = false;
	int err;

	if (!name)
		return 0;
	if (r->name)
		return cluster_fail(u->cl, -ERR_USAGE, "give --name or --replaces, not both");
	if (conf_load_node(u->config, name, &conf, NULL, 0) ||
	    (!strcmp(conf.node.store, u->conf->node.store) && strcmp(conf.node.name, name)))
		return cluster_fail(
			u->cl, -XBD_ENOTFOUND,
			"--replaces: this machine has no node %s; see \"xbd host plan\"", name);
	if (!formats && preflight_is_same_disk(path, conf.node.store))
		return 0; /* the command is repeated */
	(void)daemons_query(&daemons, u->conf->run_dir, name, "status");
	FOR_EACH (d, daemons)
		works |= !d->export && d->status && !d->status->store.failed;
	reports_free(&daemons);
	if (works)
		return cluster_fail(
			u->cl, -EINVAL,
			"--replaces: the disk of node %s has not failed: add the new disk "
			"as another node "
			"and drain this one, or run \"systemctl stop xbdd@%s\" first",
			name, name);
	err = formats ? format_check(u->cl, &r->store) : 0;
	if (!err)
		unit_stop("xbdd", name);
	return err;
}

/* Only etcd, or a directory with metadata: this machine must not start a set of its own. */
static bool open_metadata(const struct setup *u)
{
	struct meta_cluster cluster;

	return !cluster_open(u->cl, false) &&
	       (meta_is_remote(u->cl->meta) || !meta_cluster_get(u->cl->meta, &cluster));
}

void join_set_class(const struct setup *u, const struct join_request *r, struct meta_node *n)
{
	if (r->class)
		class_copy(n->class, r->class);
	else if (u->is_managed && !nodes_find(&r->registry->nodes, n->name))
		class_copy(n->class, io_disk_is_hard_disk(r->store.path) ? "hdd" : "ssd");
}

int join_register(struct cluster *cl, struct meta_node *n, const struct xbd_uuid *store,
		  bool replace)
{
	struct deadline d = {FIRST_REPLY_MS};
	struct meta_node old;
	int err;

	/* a new disk in the same bay, or the same store with a new UUID */
	replace |= !meta_node_get(cl->meta, n->name, &old) &&
		   (!strcmp(old.addr, n->addr) || uuid_same_store(&old.store, store));
	do /* a daemon that has just started may be busy */
		err = node_add(cl, n, replace);
	while (err == -ETIMEDOUT && !cluster_wait(cl, &d));
	return err;
}

static int fail_registration(struct cluster *cl, int err)
{
	const struct failure f = cluster_save_failure(cl, err);

	return cluster_fail(cl, err, "the node runs, but could not be registered: %s", f.why);
}

static int register_node(const struct setup *u, const struct join_request *r,
			 const struct host_seat *seat, bool *is_registered)
{
	struct meta_node n = {.drops_more = true};
	bool has_metadata = open_metadata(u), is_waiting;
	int err = META_EUNREACHABLE;

	memcpy(n.name, seat->name, sizeof(n.name));
	memcpy(n.more, seat->more, sizeof(n.more));
	nodes_parse_address(seat->listen, n.addr);
	join_set_class(u, r, &n);
	if (has_metadata)
		err = join_register(u->cl, &n, &seat->store, r->replaces);
	*is_registered = !err;
	if (!err)
		return adopt_rebuild(u->cl, r->registry->hosts.roster, &is_waiting);
	if (!uuid_zero(&r->registry->cluster) || u->is_managed ||
	    (has_metadata && err != META_EUNREACHABLE))
		return fail_registration(u->cl, err);
	cluster_note(u->cl,
		     "to register the node, run this on a host that has the cluster's metadata%s:\n"
		     "    xbd node add %s %s%s",
		     r->replaces ? "" : ", or give its address to \"xbd volume create --nodes\"",
		     seat->name, ADDRESSES_TEXT(seat->listen, seat->more),
		     r->replaces || seat->inherited ? " --replace" : "");
	return 0;
}

/* A managed host names no store without the metadata. Others may never be able to reach it. */
static int load_registry(const struct setup *u, struct registry *r)
{
	int err = cluster_open(u->cl, false) ?: registry_load(u->cl, r);

	if (err)
		registry_free(r);
	return u->is_managed ? err : 0;
}

/* Only on a store that was just formatted, which no daemon uses yet. */
static int report_flush_time(const struct setup *u, const char *path)
{
	int64_t ns = flush_time_measure(path);
	double ms = (double)ns / 1e6;

	if (ns < 0)
		return cluster_fail(u->cl, file_error((int)ns),
				    "%s: a test write failed: %s; check the disk", path,
				    strerror((int)-ns));
	setup_tell(u, "%s: a write and its flush take %.2f ms", path, ms);
	if (ms >= SLOW_FLUSH_MS)
		setup_tell(u,
			   "%s: expect at most %.0f writes/s from a client that waits for each, "
			   "such as a database's log. That is usual for consumer SSDs and hard "
			   "disks; SSDs with power-loss protection need about 0.1 ms",
			   path, 1000 / ms);
	return 0;
}

static int format_disk(const struct setup *u, const struct store_request *r)
{
	struct formatted f;
	int err = format_store(u->cl, r, &f);

	if (err)
		return err;
	u->cl->has_changed = true;
	format_describe(u, r->path, &f);
	return report_flush_time(u, r->path);
}

/* No error, because the command may be a repeat. */
static void keep_store(const struct setup *u, const struct store_request *r)
{
	struct stat st;

	setup_tell(u, "%s: keeping the existing store", r->path);
	if (r->file_size && !stat(r->path, &st) && (uint64_t)st.st_size != r->file_size)
		cluster_note(u->cl, "--size has no effect on an existing store: see \"Growing a "
				    "store\" in xbd(7)");
}

int join_start(const struct setup *u, const struct join_request *r, struct host_seat *seat)
{
	const char *path = r->store.path;
	bool formats = r->store.force || !holds_store(path);
	int err = check_daemon(u, r) ?: check_key(u);

	XBD_ASSERT(r->registry);
	if (!err)
		err = registry_check_disk(u->cl, r->registry, formats ? NULL : path,
					  r->replaces ?: r->name);
	if (!err && formats)
		err = seat_check(u, r);
	err = err ?: stop_replaced(u, r, formats);
	if (!err && formats)
		err = format_disk(u, &r->store);
	else if (!err)
		keep_store(u, &r->store);
	err = err ?: seat_store(u, r, seat);
	return err ?: unit_start(u->cl, "start", "xbd-host", NULL) ?: start_daemon(u, seat);
}

static int join_store(const struct setup *u, const struct join_request *r, struct joined *out)
{
	struct joined_node *n = &out->node[out->n++];
	int err = join_start(u, r, &n->seat);

	if (err)
		return err;
	setup_tell(u, "node %s serves %s at %s and starts at boot", n->seat.name, r->store.path,
		   n->seat.listen);
	err = register_node(u, r, &n->seat, &n->is_registered);
	if (!err && n->is_registered)
		setup_tell(u, "node %s is registered in the cluster's metadata", n->seat.name);
	return err;
}

static int check_divided_options(const struct setup *u, const struct join_request *r)
{
	const char *listen = r->listen, *name = r->name;
	char first[XBD_ADDR_TEXT], more[XBD_MORE_TEXT];
	struct sockaddr_storage sa;

	if (r->replaces || r->store.file_size)
		return cluster_fail(u->cl, -ERR_USAGE,
				    "--stores cannot be combined with --replaces or --size");
	if (name && strlen(name) > XBD_NAME_MAX - 3)
		return cluster_fail(u->cl, -ERR_USAGE,
				    "--name: with --stores, at most %u characters",
				    XBD_NAME_MAX - 3);
	if (!listen || addresses_split(listen, first, more, NULL, 0) ||
	    text_addr(first, NO_PORT, &sa, NULL, NULL, 0) ||
	    ntohs(((struct sockaddr_in *)&sa)->sin_port) == NO_PORT)
		return 0;
	return cluster_fail(u->cl, -ERR_USAGE,
			    "--listen: leave out the port, as each store gets its own");
}

static int find_parts(const struct setup *u, const struct store_request *r, unsigned n,
		      struct divided *parts)
{
	const char *disk = r->path;
	bool overwrites = r->force;
	char why[CONF_WHY_MAX];
	int err;

	divide_list(disk, parts);
	if (parts->n && parts->n != n && !overwrites)
		return cluster_fail(
			u->cl, -ERR_UNSAFE,
			"%s is divided among %u stores already: --stores %u keeps them; "
			"--force divides it anew and destroys their data",
			disk, parts->n, parts->n);
	if (parts->n && !overwrites)
		return 0;
	err = divide_disk(disk, n, overwrites, why, sizeof(why));
	if (err)
		return cluster_fail(u->cl, err == -EEXIST ? -ERR_UNSAFE : err,
				    "cannot divide %s: %s", disk, why);
	divide_list(disk, parts);
	return parts->n == n
		       ? 0
		       : cluster_fail(u->cl, -EIO,
				      "the kernel does not show the new partitions of %s", disk);
}

/* --force applies only to dividing the disk. */
static int join_divided(const struct setup *u, const struct join_request *r, unsigned n,
			struct joined *out)
{
	int err = check_divided_options(u, r) ?: check_daemon(u, r) ?: check_key(u);

	err = err ?: find_parts(u, &r->store, n, &out->parts);
	if (!err && r->name)
		err = seat_parts(u, &out->parts, r->name);
	for (unsigned i = 0; !err && i < out->parts.n; i++) {
		char name[2 * XBD_NAME_MAX];
		const struct join_request part = {.store.path = out->parts.path[i],
						  .name = r->name ? name : NULL,
						  .listen = r->listen,
						  .class = r->class,
						  .registry = r->registry};

		snprintf(name, sizeof(name), SEAT_PART_NAME, r->name ?: "", i + 1);
		err = join_store(u, &part, out);
	}
	return err;
}

int join_disk(const struct setup *u, const struct join_request *request, unsigned stores,
	      struct joined *out)
{
	const char *path = request->store.path;
	struct join_request r = *request;
	AUTO(registry) registry = {0};
	int err;

	XBD_ASSERT(stores <= DIVIDE_PARTS_MAX);
	out->n = 0;
	divide_list(path, &out->parts);
	if (out->parts.n && !stores)
		return cluster_fail(
			u->cl, -ERR_UNSAFE,
			"%s is divided among %u stores: add --stores %u to keep them, or "
			"destroy them with \"wipefs --all %s\"",
			path, out->parts.n, out->parts.n, path);
	r.registry = &registry;
	err = load_registry(u, &registry);
	if (err)
		return err;
	return stores ? join_divided(u, &r, stores, out) : join_store(u, &r, out);
}
