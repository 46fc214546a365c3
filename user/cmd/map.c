/* SPDX-License-Identifier: BSD-2-Clause */
/* map, unmap */
#include "cmd/map.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_text.h"
#include "control/admin/admin.h"
#include "base/sector.h"
#include "control/query/daemons.h"
#include "control/query/view_plan.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "serve/device/holders.h"
#include "serve/device/map.h"
#include "sys/io/file.h"

unsigned map_list_devices(struct mapped_device **d)
{
	unsigned max = device_list(NULL, NULL, 0), n;

	*d = calloc(max + 1, sizeof(**d));
	n = *d ? device_list(NULL, *d, max) : 0;
	return n < max ? n : max;
}

json_t *map_list(void)
{
	struct mapped_device *d;
	unsigned n = map_list_devices(&d);
	char device[128], kernel[32], mounted[PATH_MAX];
	json_t *list = json_array();

	for (unsigned i = 0; i < n; i++) {
		snprintf(device, sizeof(device), DEVICE_DIR "/%s", d[i].volume);
		snprintf(kernel, sizeof(kernel), "/dev/%s", d[i].name);
		device_mount_point(&d[i], mounted, sizeof(mounted));
		json_array_append_new(
			list, json_pack("{s:s, s:s, s:s, s:I, s:b, s:s, s:i}", "volume",
					d[i].volume, "device", device, "kernel_device", kernel,
					"size", (json_int_t)d[i].size, "read_only", d[i].read_only,
					"mounted", mounted, "sector_size", (int)d[i].sector_size));
	}
	free(d);
	return list;
}

void map_print(const json_t *list)
{
	struct out *o =
		OUT_NEW("VOLUME", "DEVICE", "KERNEL", ">SIZE", "ACCESS", ">SECTOR", "MOUNTED");
	const json_t *d;
	size_t i;

	json_array_foreach(list, i, d)
	{
		OUT_ROW(o, get_text(d, "volume"), get_text(d, "device"),
			get_text(d, "kernel_device"), SIZE_CELL((uint64_t)daemon_number(d, "size")),
			daemon_true(d, "read_only") ? "read-only" : "read-write",
			NUMBER(daemon_number(d, "sector_size")), get_text(d, "mounted"));
	}
	out_print(o);
}

static const char *unix_path(const struct daemon_status *status)
{
	FOR_EACH (address, status->sockets)
		if (!strncmp(*address, "unix:", 5))
			return *address + 5;
	return NULL;
}

/* The daemon renames its control socket with each handover, so it can be missed once. */
static int query_export_or_standby(struct cli *c, struct daemon_status **status, bool *is_standby)
{
	int err = -ENOENT;

	for (unsigned i = 0; i < 4 && (err == -ENOENT || err == -ECONNREFUSED); i++) {
		json_t *reply;

		*is_standby = i % 2;
		err = daemon_call(&c->cluster, *is_standby ? "standby" : "export", c->line.arg[0],
				  "status", &reply);
		*status = status_decode(reply);
	}
	if (err || *status)
		return err;
	(void)cluster_fail_memory(&c->cluster);
	return -ENOMEM;
}

/* Of the export or the standby: a handover renames it. Returns its owner, or -1 if it is missing.
 */
static uid_t find_control_socket(struct cli *c, char path[ADMIN_PATH_MAX])
{
	struct stat st;

	for (unsigned i = 0; i < 5; i++)
		if (!admin_path(path, ADMIN_PATH_MAX, c->conf.run_dir, i % 2 ? "standby" : "export",
				c->line.arg[0]) &&
		    !lstat(path, &st) && S_ISSOCK(st.st_mode) && admin_probe(path) != -ECONNREFUSED)
			return st.st_uid;
	return (uid_t)-1;
}

/* udev names a link after it, and other commands take it for the device's volume. */
static bool is_backend_of(const char *backend, const char *volume)
{
	const char *prefix = FORMAT("xbd:%s:", volume);
	size_t len = strlen(prefix);

	return !strncmp(backend, prefix, len) && strlen(backend + len) == 16 &&
	       strspn(backend + len, "0123456789abcdef") == 16;
}

/* `s` borrows from *status. Returns 0, or CMD_FAILED after a message. */
static int find_source(struct cli *c, bool is_shared, struct device_source *s,
		       struct daemon_status **status)
{
	const char *volume = c->line.arg[0];
	bool is_standby = false;
	int err = is_shared ? query_export_or_standby(c, status, &is_standby)
			    : export_query(&c->cluster, volume, status);

	if (err == -ENOENT || err == -ECONNREFUSED)
		return cli_error(
			c, -ERR_NOT_EXPORTED,
			"volume %s is not exported on this host: run \"xbd export %s\", or "
			"use nbd-client if another host exports it",
			volume, volume);
	if (err)
		return cli_error(c, err, "export of volume %s: %s", volume, c->cluster.why);
	*s = (struct device_source){.user = find_control_socket(c, (char[ADMIN_PATH_MAX]){0}),
				    .volume = volume,
				    .export_name = (*status)->export_name,
				    .backend = (*status)->backend,
				    .path = unix_path(*status),
				    .size = (uint64_t)(*status)->volume.size,
				    .sector_size = (uint32_t)(*status)->volume.sector_size,
				    .serving = (*status)->serving,
				    .read_only = (*status)->volume.read_only,
				    .is_standby = is_standby,
				    .serves_ublk = *(*status)->ublk};
	if (*(*status)->program)
		return cli_error(c, -XBD_EINUSE,
				 "volume %s is in use by the program %s through libxbd: stop it, "
				 "then run \"xbd export %s\"",
				 volume, (*status)->program, volume);
	if (!is_backend_of(s->backend, volume))
		return cli_error(c, -EPROTO,
				 "the export of volume %s reports another volume: restart it",
				 volume);
	if (!(*status)->sockets.n)
		return cli_error(c, -ENOTCONN, "volume %s is not open yet: see \"xbd status\"",
				 volume);
	return 0;
}

/* Takes the reference to `request`. fd may be NULL. */
static int control_export(struct cli *c, json_t *request, const int *fd, char *why)
{
	char path[ADMIN_PATH_MAX] = "";
	struct admin_question q = {.path = path, .request = request, .fd = fd, .err = -ENOENT};

	json_object_set_new(request, "cmd", json_string("frontend"));
	for (unsigned i = 0; i < 2 && q.err == -ENOENT; i++) {
		(void)find_control_socket(c, path);
		q.err = 0;
		admin_ask(&q, 1, ADMIN_CALL_TIMEOUT_MS);
	}
	json_decref(request);
	json_decref(q.answer);
	return q.err ? text_why(why, DEVICE_WHY_MAX, q.err, "%s", q.why) : 0;
}

static int attach_export(void *ctx, const char *backend, int fd, unsigned queues, char *why)
{
	return control_export(ctx,
			      json_pack("{s:s, s:s, s:i}", "action", "attach", "backend", backend,
					"queues", (int)queues),
			      &fd, why);
}

static int abort_export(void *ctx, char *why)
{
	return control_export(ctx, json_pack("{s:s}", "action", "abort"), NULL, why);
}

/* Asked again under the lock: another command may have attached the device meanwhile. */
static int is_attached(void *ctx)
{
	struct cli *c = ctx;
	struct daemon_status *status;
	const char *state = query_export_or_standby(c, &status, &(bool){0}) ? "" : status->ublk;
	int attached = strcmp(state, "aborted") ? !strcmp(state, "attached") : -ECANCELED;

	status_free(status);
	return attached;
}

static int get_export_pid(void *ctx)
{
	char path[ADMIN_PATH_MAX];

	return find_control_socket(ctx, path) == (uid_t)-1 ? -ENOENT : admin_pid(path);
}

static struct device_request make_request(struct cli *c)
{
	return (struct device_request){
		&c->conf, {c, attach_export, abort_export, is_attached, get_export_pid}};
}

/* 0, or CMD_FAILED after a message. */
static int connect_device(struct cli *c, const struct device_source *s, struct device_request r)
{
	char why[DEVICE_WHY_MAX];
	int err = device_map(&r, s, why);

	if (err > 0)
		cli_note("%s", why);
	if (err >= 0)
		(void)control_export(c, json_pack("{s:s}", "action", "connected"), NULL, why);
	return err < 0 ? cli_error(c, system_error(err), "%s", why) : 0;
}

void map_grow(struct cli *c)
{
	struct daemon_status *status = NULL;
	struct device_source s = {0};
	struct mapped_device d;

	if (!device_list(c->line.arg[0], &d, 1) || !d.is_ublk)
		return;
	if (geteuid())
		cli_note("run \"xbd map %s\" as root to resize /dev/%s", d.volume, d.name);
	else if (!find_source(c, d.is_shared, &s, &status))
		(void)connect_device(c, &s, make_request(c));
	status_free(status);
}

static int print_device(struct cli *c)
{
	json_t *list, *d;
	size_t i;

	if (!c->line.json) {
		printf(DEVICE_DIR "/%s\n", c->line.arg[0]);
		return CMD_OK;
	}
	list = map_list();
	json_array_foreach(list, i, d) if (!strcmp(get_text(d, "volume"), c->line.arg[0])) break;
	d = json_incref(json_array_get(list, i));
	json_decref(list);
	return cli_json(c, d);
}

static int map_volume(struct cli *c, const struct device_source *s, uint32_t sector_size)
{
	struct device_request r = make_request(c);

	r.read_only = cmd_opt(&c->line, "read-only");
	r.is_for_guest = cmd_opt(&c->line, "guest");
	r.is_unprobed = r.is_for_guest || cmd_opt(&c->line, "no-probe");
	r.is_shared = r.is_for_guest || cmd_opt(&c->line, "shared");
	r.sector_size = sector_size;
	return connect_device(c, s, r) ?: print_device(c);
}

/* A standby has no line yet, so a shared device begins one, which the export adopts. */
static int map_shared(struct cli *c, struct device_source s, const struct daemon_status *status,
		      uint32_t sector_size)
{
	char backend[DEVICE_BACKEND_MAX];
	struct mapped_device d;
	uint64_t line;

	if (status->device_stale)
		return cli_error(c, -XBD_EFENCED,
				 "another host has taken volume %s from its device here: close the "
				 "device and run \"xbd unmap --force %s\" first",
				 s.volume, s.volume);
	if (device_list(s.volume, &d, 1)) {
		/* Only an owner knows whether the device may have a new connection. */
		if (!s.is_standby || daemon_true(status->json, "keeps_device"))
			return map_volume(c, &s, sector_size);
		if (d.is_shared && !d.is_ublk && !status->nbd_detached)
			return print_device(c);
		return cli_error(
			c, -EAGAIN,
			"/dev/%s waits until this host owns volume %s again: see \"xbd status\"",
			d.name, s.volume);
	}
	if (xbd_random(&line, sizeof(line)))
		return cli_error(c, -EIO, "cannot get random numbers");
	snprintf(backend, sizeof(backend), "xbd:%s:%016" PRIx64, s.volume, line | 1);
	s.backend = backend;
	return map_volume(c, &s, sector_size);
}

int map_remove(struct cli *c, const struct mapped_device *d, bool force)
{
	struct device_request r = make_request(c);
	char why[DEVICE_WHY_MAX];
	int err;

	r.force = force;
	err = device_unmap(&r, d, why);
	if (err > 0)
		cli_note("a process still has /dev/%s open and gets I/O errors", d->name);
	return err < 0 ? cli_error(c, system_error(err), "%s", why) : CMD_OK;
}

static int list_devices(struct cli *c)
{
	json_t *list = map_list();

	if (c->line.json)
		return cli_json(c, list);
	map_print(list);
	if (!json_array_size(list))
		puts("no volumes are mapped on this host");
	json_decref(list);
	return CMD_OK;
}

static int check_name(struct cli *c, const char *text)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1], label[XBD_NAME_MAX + 1];
	int is_snapshot = view_plan_parse(&c->cluster, text, volume, name);

	if (is_snapshot <= 0)
		return is_snapshot ? cli_result(c, is_snapshot)
				   : cli_check_name(c, text, "volume name");
	view_plan_label(text, label);
	return strcmp(text, label)
		       ? cli_error(c, -EINVAL, "the name is too long for a device: use %s", label)
		       : 0;
}

static int sync_device(struct cli *c)
{
	char mark[PATH_MAX];
	struct mapped_device d;
	const int err = device_list(c->line.arg[0], &d, 1) ? holders_sync(&d) : 0;

	if (err)
		return cli_error(c, system_error(err),
				 "cannot sync the file systems on /dev/%s: %s", d.name,
				 strerror(-err));
	snprintf(mark, sizeof(mark), HOLDERS_SYNC_MARK, c->conf.run_dir, c->line.arg[0]);
	(void)unlink(mark);
	return CMD_OK;
}

/* --again is for systemd: it does what an export without root cannot do for its device. */
int cmd_map(struct cli *c)
{
	bool again = cmd_opt(&c->line, "again"), is_for_guest = cmd_opt(&c->line, "guest");
	bool is_shared = !again && (is_for_guest || cmd_opt(&c->line, "shared"));
	struct device_source s = {0};
	struct mapped_device d;
	struct daemon_status *status = NULL;
	uint32_t sector_size = 0;
	bool is_stale;
	int err;

	if (!c->line.nargs)
		return list_devices(c);
	if (check_name(c, c->line.arg[0]))
		return CMD_FAILED;
	if (cmd_opt(&c->line, "sync"))
		return sync_device(c);
	if (cli_read_sector_size(c, &sector_size))
		return CMD_USAGE;
	if (cmd_opt(&c->line, "take-over") && (again || is_shared || cmd_opt(&c->line, "wait")))
		return cli_usage(c, "--take-over excludes --again, --guest, --shared and --wait");
	if (is_for_guest && !device_list(c->line.arg[0], &d, 1) && !device_prefers_ublk(&c->conf))
		return cli_error(
			c, -ERR_UNSAFE,
			"--guest needs ublk, which is not safe on this kernel, or is not the "
			"chosen driver: use --shared, or the volume's socket");
	if (!again && map_check_namesake(c))
		return CMD_FAILED;
	if (!again && !cmd_opt(&c->line, "wait") && map_open_in_service(c, is_shared))
		return CMD_FAILED;
	is_stale = cmd_opt(&c->line, "wait") && map_wait(c, again);
	if (again && !device_list(c->line.arg[0], &d, 1))
		return CMD_OK;
	err = again && is_stale
		      ? 0
		      : find_source(c, again ? d.is_shared && d.is_ublk : is_shared, &s, &status);
	if (!err && again && s.is_standby && !daemon_true(status->json, "keeps_device"))
		err = cli_error(c, -EAGAIN, "/dev/%s waits until this host owns volume %s again",
				d.name, d.volume);
	if (!err && again && (is_stale || (s.backend && strcmp(d.backend, s.backend)))) {
		cli_note("another host has used volume %s since /dev/%s was connected: "
			 "unmapping the device",
			 d.volume, d.name);
		err = map_remove(c, &d, true);
	} else if (!err) {
		err = is_shared ? map_shared(c, s, status, sector_size)
				: map_volume(c, &s, sector_size);
	}
	status_free(status);
	return err;
}

int cmd_unmap(struct cli *c)
{
	const char *volume = c->line.arg[0];
	struct mapped_device d;
	int err;

	if (check_name(c, volume))
		return CMD_FAILED;
	if (!device_list(volume, &d, 1)) {
		device_unlink(volume);
		return cli_error(c, -XBD_ENOTFOUND, "volume %s is not mapped on this host", volume);
	}
	err = map_remove(c, &d, cmd_opt(&c->line, "force"));
	if (err || !c->line.json)
		return err;
	return cli_json(c, json_pack("{s:s, s:b}", "volume", volume, "mapped", false));
}
