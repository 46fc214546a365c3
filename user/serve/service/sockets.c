/* SPDX-License-Identifier: BSD-2-Clause */
/* The listening sockets of the offers. The service manager keeps them over restarts and crashes. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/admin/line.h"
#include "serve/device/device.h"
#include "serve/export/look_up.h"
#include "serve/service/private.h"
#include "sys/io/foreign.h"
#include "sys/io/service.h"

#define STORE_NAME	"sockets"
#define ACCEPTS_PER_RUN 16u
#define CHECK_NS	(500 * NS_MS)
#define ABSENT_NS	NS_S	   /* another export that is gone for less may only restart */
#define YIELD_NS	(3 * NS_S) /* until the export that has asked has its sockets */
#define LOOK_NS		(3 * NS_S) /* for files that somebody has removed */
#define FAILED_NS	(2 * NS_S)

static const char *const suffixes[SOCKET_KINDS] = {"nbd", "vhost"};

/* False: the settings of a command name no socket of this kind. */
static bool name_socket(const struct offer *o, enum socket_kind kind, char path[CONF_PATH_MAX])
{
	const struct conf_export *c = &o->service->conf.export;

	memcpy(path, kind == SOCKET_NBD ? c->unix_socket : c->vhost_user, CONF_PATH_MAX);
	look_up_name_socket(path, o->label, suffixes[kind]);
	return *path;
}

static void note_readable(void *socket)
{
	struct offer_socket *k = socket;

	k->is_readable = true;
	loop_task_wake(&k->offer->service->task);
}

/* Takes the descriptor. */
static int watch_socket(struct offer *o, struct offer_socket *k, int fd)
{
	k->offer = o;
	k->fd = fd;
	(void)fcntl(fd, F_SETFL, O_NONBLOCK);
	k->poll = loop_request_poll(&o->service->daemon->loop, fd, POLLHUP | POLLERR, note_readable,
				    k);
	if (k->poll)
		return 0;
	close(fd);
	return -ENOMEM;
}

void sockets_close(struct offer *o, bool keeps_files)
{
	o->listens = false;
	for (struct offer_socket *k = o->socket; k < o->socket + SOCKET_KINDS; k++) {
		if (!k->poll)
			continue;
		loop_request_close(&o->service->daemon->loop, k->poll);
		if (!keeps_files)
			unix_remove_file(&k->file);
		close(k->fd);
		*k = (struct offer_socket){0};
		o->service->are_sockets_stored = false;
	}
}

void sockets_yield(struct offer *o)
{
	if (o->listens)
		log_info("%s: leaving its sockets to another process", o->name);
	sockets_close(o, false);
	offer_mark_open(o, false);
	o->foreign_ns = service_now(o->service);
	o->listen_at = o->foreign_ns + YIELD_NS;
	loop_task_wake(&o->service->task);
}

/* Without the file of its line, the device belongs to an export with another run_dir. */
static bool has_device(const struct offer *o)
{
	char path[ADMIN_PATH_MAX];
	struct mapped_device d;

	return !line_path(path, sizeof(path), o->service->conf.run_dir, LINE_EXPORT, o->label) &&
	       !access(path, F_OK) && device_list(o->label, &d, 1);
}

static void begin_offering(struct offer *o)
{
	if (offer_worker(o))
		return;
	offer_remove_dead_sockets(o);
	if (offer_is_marked_open(o) || has_device(o))
		offer_request_opening(o, (struct cargo){.recovers = true});
}

int sockets_listen(struct offer *o, char why[UNIX_WHY])
{
	char path[CONF_PATH_MAX];
	int err = 0;

	for (unsigned kind = 0; !err && kind < SOCKET_KINDS; kind++) {
		struct offer_socket *k = &o->socket[kind];
		int fd;

		if (!name_socket(o, kind, path))
			continue;
		fd = unix_try_listen(path, &o->service->access, &k->file, why);
		err = fd < 0 ? fd : watch_socket(o, k, fd);
	}
	o->listens = true;
	if (err)
		sockets_close(o, false);
	else
		o->service->are_sockets_stored = false;
	return err;
}

static void try_to_listen(struct offer *o)
{
	uint64_t now = service_now(o->service);
	char why[UNIX_WHY] = "";
	int err;

	o->listen_at = now + CHECK_NS;
	if (!offer_worker(o) && offer_is_foreign(o))
		o->foreign_ns = now;
	if (o->foreign_ns && now - o->foreign_ns < ABSENT_NS)
		return;
	err = sockets_listen(o, why);
	if (!err) {
		o->has_warned = false;
		o->foreign_ns = 0;
		begin_offering(o);
		return;
	}
	if (err != -EADDRINUSE) { /* as while another process has locked the directory */
		o->listen_at = now + FAILED_NS;
		if (!o->has_warned)
			log_failed(err, o->name, why);
		o->has_warned = true;
	}
}

static void accept_clients(struct offer *o, enum socket_kind kind)
{
	struct offer_socket *k = &o->socket[kind];

	for (unsigned n = 0; n < ACCEPTS_PER_RUN; n++) {
		int fd = accept4(k->fd, NULL, NULL, SOCK_CLOEXEC);

		if (fd < 0) { /* without descriptors, the next run tries again */
			k->is_readable = errno != EAGAIN;
			return;
		}
		reception_accept(o, kind, fd);
	}
	loop_task_wake(&o->service->task);
}

static void check_files(struct offer *o)
{
	o->listen_at = service_now(o->service) + LOOK_NS;
	for (const struct offer_socket *k = o->socket; k < o->socket + SOCKET_KINDS; k++)
		if (k->poll && access(k->file.path, F_OK) && errno == ENOENT) {
			log_warn("%s was removed: creating it again", k->file.path);
			sockets_close(o, false);
			o->listen_at = 0;
		}
}

/* Clients of an open volume can reconnect, whatever the metadata says by now. */
void sockets_follow(struct offer *o)
{
	if (o->listens && o->is_listed && service_now(o->service) >= o->listen_at)
		check_files(o);
	if (!o->listens && o->is_listed && service_now(o->service) >= o->listen_at)
		try_to_listen(o);
	else if (!o->is_listed && !offer_is_in_use(o))
		sockets_close(o, false);
}

void sockets_accept(struct offer *o)
{
	for (unsigned kind = 0; kind < SOCKET_KINDS; kind++)
		if (o->socket[kind].is_readable)
			accept_clients(o, kind);
}

static json_t *describe_socket(const struct offer_socket *k, struct parcel *p)
{
	if (!k->poll)
		return json_null();
	return json_pack("{s:o, s:s, s:I, s:I}", "socket", parcel_add_fd(p, k->fd), "path",
			 k->file.path, "device", (json_int_t)k->file.dev, "inode",
			 (json_int_t)k->file.ino);
}

/* One parcel for all: the service manager compares each new descriptor with all that it has. */
void sockets_store(struct service *s)
{
	struct parcel *p = parcel_new(json_object());
	int fd;

	if (!p)
		return;
	FOR_OFFERS (o, s)
		if (o->listens)
			json_object_set_new(
				p->state, o->name,
				json_pack("{s:o, s:o}", suffixes[SOCKET_NBD],
					  describe_socket(&o->socket[SOCKET_NBD], p),
					  suffixes[SOCKET_VHOST],
					  describe_socket(&o->socket[SOCKET_VHOST], p)));
	fd = parcel_pack(p);
	parcel_free(p);
	if (fd < 0)
		return;
	s->are_sockets_stored = !service_store_fd(STORE_NAME, fd);
	close(fd);
}

static int set_access(const char *path, const struct stat *st, const struct unix_access *access)
{
	mode_t mode = access->mode ?: 0660;

	if ((st->st_mode & ALLPERMS) == mode &&
	    (access->group == (gid_t)-1 || access->group == st->st_gid))
		return 0;
	return foreign_set_socket_access(path, access->group, mode);
}

/* The settings may have changed, and another export may have replaced the file. */
static bool restore_socket(struct offer *o, enum socket_kind kind, struct parcel *p,
			   const json_t *entry)
{
	const struct unix_access *access = &o->service->access;
	struct offer_socket *k = &o->socket[kind];
	char path[CONF_PATH_MAX];
	struct stat st;

	k->file = (struct unix_file){.dev = parcel_number(entry, "device"),
				     .ino = parcel_number(entry, "inode")};
	snprintf(k->file.path, sizeof(k->file.path), "%s", get_text(entry, "path"));
	if (!name_socket(o, kind, path) && !*k->file.path)
		return true;
	if (parcel_get_fd(p, entry, "socket") >= 0 && !strcmp(path, k->file.path) &&
	    !lstat(path, &st) && st.st_dev == k->file.dev && st.st_ino == k->file.ino &&
	    !set_access(path, &st, access))
		return !watch_socket(o, k, parcel_take_fd(p, entry, "socket"));
	unix_remove_file(&k->file);
	return false;
}

void sockets_restore(struct service *s)
{
	int fd = service_take_fd(STORE_NAME);
	struct parcel *p = fd < 0 ? NULL : parcel_unpack(fd);
	const char *name;
	json_t *entries;

	json_object_foreach(p ? p->state : NULL, name, entries)
	{
		struct offer *o = offer_get(s, name);
		bool is_whole = o;

		for (unsigned kind = 0; o && kind < SOCKET_KINDS; kind++)
			is_whole &= restore_socket(o, kind, p,
						   json_object_get(entries, suffixes[kind]));
		if (is_whole) {
			o->listens = true;
		} else if (o) {
			sockets_close(o, false);
		}
		if (is_whole && !s->own) {
			o->is_listed = true;
			begin_offering(o);
		}
	}
	parcel_free(p);
}
