/* SPDX-License-Identifier: BSD-2-Clause */
/* map: a volume that is exported here becomes a block device, by the kernel's NBD client */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "admin/admin.h"
#include "cluster/daemons.h"
#include "cmd/map.h"
#include "frontend/nbd/wire.h"

/* The kernel sends requests of a connection that broke again when it looks at them next. It also
 * logs a line for each that has no answer by then. */
#define LOOK_EVERY_MS 5000u

/* What the export of the volume says of itself. */
struct source {
	json_t *answer;
	const char *volume, *name, *backend; /* of the answer */
	const char *path;		     /* its Unix socket */
};

static const char *unix_path(const json_t *answer)
{
	const json_t *a;
	size_t i;

	json_array_foreach(json_object_get(answer, "listen"), i, a)
	{
		const char *text = json_string_value(a);

		if (text && !strncmp(text, "unix:", 5))
			return text + 5;
	}
	return NULL;
}

/* 0, or CMD_FAILED after a message. */
static int find_source(struct cli *c, struct source *s)
{
	char path[ADMIN_PATH_MAX], why[ADMIN_WHY_MAX];
	const char *volume = c->line.arg[0];
	int err = text_name(volume, "volume name", why, sizeof(why));

	if (err)
		return cli_fail(c, "%s", why);
	if (admin_path(path, sizeof(path), c->conf.run_dir, "export", volume))
		return cli_fail(c, "%s", ADMIN_PATH_LONG);
	err = admin_call(path, "status", &s->answer, why, sizeof(why));
	if (err == -ENOENT || err == -ECONNREFUSED)
		return cli_fail(c,
				"no export of volume %s runs on this host: start one by \"xbd "
				"export %s\"; a volume that another host exports is had by "
				"nbd-client",
				volume, volume);
	if (err)
		return cli_fail(c, "the export of volume %s: %s", volume, why);
	if (json_object_get(s->answer, "program"))
		return cli_fail(c,
				"volume %s is in use by the program %s through libxbd: end it, and "
				"start \"xbd export %s\"",
				volume, daemon_text(s->answer, "program"), volume);
	s->volume = volume;
	s->name = daemon_text(s->answer, "export_name");
	s->backend = daemon_text(s->answer, "backend");
	s->path = unix_path(s->answer);
	if (!*s->name || !*s->backend)
		return cli_fail(c, "the export of volume %s is of an older version: start it again",
				volume);
	if (!json_array_size(json_object_get(s->answer, "listen")))
		return cli_fail(c, "volume %s is not open yet: xbd status says what it waits for",
				volume);
	if (!s->path)
		return cli_fail(c,
				"volume %s is exported over TCP only: start its export with "
				"--unix PATH as well",
				volume);
	return 0;
}

static int dial(struct cli *c, const struct source *s, struct nbd_offer *offer)
{
	char why[NBD_CLIENT_WHY];
	int fd = nbd_client_dial(s->path, s->name, offer, why);

	if (fd < 0)
		cli_fail(c, "%s", why);
	return fd;
}

/* The device waits for a connection, or has one that works. */
static int connect_again(struct cli *c, struct nbd_kernel *k, const struct source *s,
			 const struct nbd_device *d)
{
	struct nbd_offer offer;
	int fd, err;

	XBD_ASSERT(s->backend);
	if (strcmp(d->backend, s->backend))
		return cli_fail(c,
				"another host has used volume %s since /dev/nbd%u was "
				"connected: unmount what is on it, and call xbd unmap --force "
				"%s first",
				s->volume, d->index, s->volume);
	if (cmd_opt(&c->line, "read-only") && !d->read_only)
		return cli_fail(c,
				"volume %s is /dev/nbd%u already, which can be written: call "
				"xbd unmap %s first",
				s->volume, d->index, s->volume);
	fd = dial(c, s, &offer);
	if (fd < 0)
		return CMD_FAILED;
	err = nbd_kernel_reconnect(k, d->index, d->backend, fd);
	close(fd);
	if (!err && offer.size != d->size)
		err = nbd_kernel_resize(k, d->index, d->backend, offer.size);
	if (err == -EINVAL)
		return cli_fail(
			c, "/dev/nbd%u was taken away, and is still in use: unmount what is on it",
			d->index);
	if (err)
		return cli_fail(c, "the kernel does not connect /dev/nbd%u again: %s", d->index,
				strerror(-err));
	return 0;
}

/* The first to open a device has the kernel look for partitions. */
static void open_once(uint32_t index)
{
	char path[32];
	int fd;

	snprintf(path, sizeof(path), "/dev/nbd%u", index);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0)
		close(fd);
}

static int connect_new(struct cli *c, struct nbd_kernel *k, const struct source *s, uint32_t *index)
{
	struct nbd_offer offer;
	int fd, err;

	if (!daemon_true(s->answer, "serving"))
		return cli_fail(c,
				"volume %s has no majority of its replicas now: xbd status says "
				"what is wrong",
				s->volume);
	fd = dial(c, s, &offer);
	if (fd < 0)
		return CMD_FAILED;
	if (cmd_opt(&c->line, "read-only"))
		offer.flags |= NBD_READ_ONLY;
	err = nbd_kernel_connect(k, fd, &offer, s->backend, index);
	close(fd);
	if (err)
		return cli_fail(c, "the kernel makes no device: %s", strerror(-err));
	err = nbd_device_set_patience(NBD_DEVICES, *index, LOOK_EVERY_MS);
	if (err) {
		nbd_kernel_disconnect(k, *index);
		return cli_fail(c,
				"/dev/nbd%u: cannot set the time after which requests are sent "
				"again: %s",
				*index, strerror(-err));
	}
	open_once(*index);
	return 0;
}

static int print_device(const struct cli *c, const char *volume)
{
	json_t *list, *d;
	size_t i;

	if (!c->line.json) {
		printf(MAP_DIR "/%s\n", volume);
		return CMD_OK;
	}
	list = map_list();
	json_array_foreach(list, i, d) if (!strcmp(daemon_text(d, "volume"), volume)) break;
	d = json_incref(json_array_get(list, i));
	json_decref(list);
	return cli_json(d);
}

static int map_volume(struct cli *c, const struct source *s)
{
	struct nbd_kernel k;
	struct nbd_device d;
	int err = map_begin(c, &k);

	if (err)
		return err;
	if (nbd_device_list(NBD_DEVICES, s->volume, &d, 1))
		err = connect_again(c, &k, s, &d);
	else
		err = connect_new(c, &k, s, &d.index);
	if (!err) {
		err = map_link(s->volume, d.index);
		if (err)
			err = cli_fail(c,
				       "volume %s is /dev/nbd%u, but " MAP_DIR "/%s cannot be "
				       "made: %s",
				       s->volume, d.index, s->volume, strerror(-err));
	}
	close(k.fd);
	return err ? err : print_device(c, s->volume);
}

static int list_devices(const struct cli *c)
{
	json_t *list = map_list();

	if (c->line.json)
		return cli_json(list);
	map_print(list);
	if (!json_array_size(list))
		puts("no volume is a block device of this host");
	json_decref(list);
	return CMD_OK;
}

/* What an export does for its device if it may: one that runs without root leaves it to systemd. */
static int resume_device(struct cli *c, const struct source *s, const struct nbd_device *d)
{
	XBD_ASSERT(s->backend);
	if (!strcmp(d->backend, s->backend))
		return map_volume(c, s);
	cli_note("another host has used volume %s since /dev/nbd%u was connected: that device is "
		 "taken away",
		 s->volume, d->index);
	return map_take_away(c, d, true);
}

int cmd_map(struct cli *c)
{
	bool again = cmd_opt(&c->line, "again");
	struct source s = {0};
	struct nbd_device d;
	int err;

	if (!c->line.nargs)
		return list_devices(c);
	if (again && !nbd_device_list(NBD_DEVICES, c->line.arg[0], &d, 1))
		return CMD_OK;
	err = find_source(c, &s);
	if (!err)
		err = again ? resume_device(c, &s, &d) : map_volume(c, &s);
	json_decref(s.answer);
	return err;
}
