/* SPDX-License-Identifier: BSD-2-Clause */
/* map, unmap */
#include "cmd/map.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin.h"
#include "cluster/daemons.h"
#include "cluster/view_plan.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "device/map.h"

json_t *map_list(void)
{
	static struct mapped_device d[256];
	unsigned n = device_list(NULL, d, 256);
	char device[128], kernel[32], mounted[PATH_MAX];
	json_t *list = json_array();

	for (unsigned i = 0; i < n && i < 256; i++) {
		snprintf(device, sizeof(device), DEVICE_DIR "/%s", d[i].volume);
		snprintf(kernel, sizeof(kernel), "/dev/%s", d[i].name);
		device_mount_point(&d[i], mounted, sizeof(mounted));
		json_array_append_new(list,
				      json_pack("{s:s, s:s, s:s, s:I, s:b, s:s}", "volume",
						d[i].volume, "device", device, "kernel_device",
						kernel, "size", (json_int_t)d[i].size, "read_only",
						d[i].read_only, "mounted", mounted));
	}
	return list;
}

void map_print(const json_t *list)
{
	static const char *const heads[] = {"VOLUME", "DEVICE",	 "KERNEL", ">SIZE",
					    "ACCESS", "MOUNTED", NULL};
	struct out *o = out_new(heads);
	const json_t *d;
	size_t i;

	json_array_foreach(list, i, d)
	{
		out_cell(o, "%s", daemon_text(d, "volume"));
		out_cell(o, "%s", daemon_text(d, "device"));
		out_cell(o, "%s", daemon_text(d, "kernel_device"));
		out_cell(o, "%s", cli_cell((uint64_t)daemon_number(d, "size")));
		out_cell(o, "%s", daemon_true(d, "read_only") ? "read-only" : "read-write");
		out_cell(o, "%s", daemon_text(d, "mounted"));
	}
	out_print(o, stdout);
}

static const char *unix_path(const struct daemon_status *status)
{
	FOR_EACH (address, status->sockets)
		if (!strncmp(*address, "unix:", 5))
			return *address + 5;
	return NULL;
}

/* `s` borrows from *status. Returns 0, or CMD_FAILED after a message. */
static int find_source(struct cli *c, struct device_source *s, struct daemon_status **status)
{
	const char *volume = c->line.arg[0];
	int err = export_query(&c->cluster, volume, status);

	if (err == -ENOENT || err == -ECONNREFUSED)
		return cli_fail(c,
				"volume %s is not exported on this host: run \"xbd export %s\", or "
				"use nbd-client if another host exports it",
				volume, volume);
	if (err)
		return cli_fail(c, "export of volume %s: %s", volume, c->cluster.why);
	*s = (struct device_source){.volume = volume,
				    .export_name = (*status)->export_name,
				    .backend = (*status)->backend,
				    .path = unix_path(*status),
				    .size = (uint64_t)(*status)->volume.size,
				    .serving = (*status)->serving,
				    .read_only = (*status)->volume.read_only,
				    .serves_ublk = *(*status)->ublk};
	if (*(*status)->program)
		return cli_fail(c,
				"volume %s is in use by the program %s through libxbd: stop it, "
				"then run \"xbd export %s\"",
				volume, (*status)->program, volume);
	if (!*s->export_name || !*s->backend)
		return cli_fail(c, "the export of volume %s runs an older version: restart it",
				volume);
	if (!(*status)->sockets.n)
		return cli_fail(c, "volume %s is not open yet: see \"xbd status\"", volume);
	return 0;
}

/* Takes the reference to `request`. fd may be NULL. */
static int control_export(struct cli *c, json_t *request, const int *fd, char *why)
{
	char path[ADMIN_PATH_MAX];
	struct admin_question q = {.path = path, .request = request, .fd = fd};

	q.err = admin_path(path, sizeof(path), c->conf.run_dir, "export", c->line.arg[0]);
	json_object_set_new(request, "cmd", json_string("frontend"));
	if (!q.err)
		admin_ask(&q, 1, ADMIN_CALL_TIMEOUT_MS);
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
	const char *state = export_query(&c->cluster, c->line.arg[0], &status) ? "" : status->ublk;
	int attached = strcmp(state, "aborted") ? !strcmp(state, "attached") : -ECANCELED;

	status_free(status);
	return attached;
}

static struct device_request make_request(struct cli *c)
{
	return (struct device_request){&c->conf, {c, attach_export, abort_export, is_attached}};
}

/* 0, or CMD_FAILED after a message. */
static int connect_device(struct cli *c, const struct device_source *s, bool read_only)
{
	struct device_request r = make_request(c);
	char why[DEVICE_WHY_MAX];
	int err;

	r.read_only = read_only;
	err = device_map(&r, s, why);
	if (err > 0)
		cli_note("%s", why);
	return err < 0 ? cli_fail(c, "%s", why) : 0;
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
	else if (!find_source(c, &s, &status))
		(void)connect_device(c, &s, false);
	status_free(status);
}

static int map_volume(struct cli *c, const struct device_source *s)
{
	json_t *list, *d;
	size_t i;

	if (connect_device(c, s, cmd_opt(&c->line, "read-only")))
		return CMD_FAILED;
	if (!c->line.json) {
		printf(DEVICE_DIR "/%s\n", s->volume);
		return CMD_OK;
	}
	list = map_list();
	json_array_foreach(list, i, d) if (!strcmp(daemon_text(d, "volume"), s->volume)) break;
	d = json_incref(json_array_get(list, i));
	json_decref(list);
	return cli_json(d);
}

static int unmap_device(struct cli *c, const struct mapped_device *d, bool force)
{
	struct device_request r = make_request(c);
	char why[DEVICE_WHY_MAX];
	int err;

	r.force = force;
	err = device_unmap(&r, d, why);
	if (err > 0)
		cli_note("a process still has /dev/%s open and gets I/O errors", d->name);
	return err < 0 ? cli_fail(c, "%s", why) : CMD_OK;
}

static int list_devices(const struct cli *c)
{
	json_t *list = map_list();

	if (c->line.json)
		return cli_json(list);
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
	return strcmp(text, label) ? cli_fail(c, "the name is too long for a device: use %s", label)
				   : 0;
}

/* --again is for systemd: it does what an export without root cannot do for its device. */
int cmd_map(struct cli *c)
{
	bool again = cmd_opt(&c->line, "again");
	struct device_source s = {0};
	struct mapped_device d;
	struct daemon_status *status;
	int err;

	if (!c->line.nargs)
		return list_devices(c);
	if (again && !device_list(c->line.arg[0], &d, 1))
		return CMD_OK;
	if (check_name(c, c->line.arg[0]))
		return CMD_FAILED;
	err = find_source(c, &s, &status);
	if (!err && again && s.backend && strcmp(d.backend, s.backend)) {
		cli_note("another host has used volume %s since /dev/%s was connected: "
			 "unmapping the device",
			 s.volume, d.name);
		err = unmap_device(c, &d, true);
	} else if (!err) {
		err = map_volume(c, &s);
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
		return cli_fail(c, "volume %s is not mapped on this host", volume);
	}
	err = unmap_device(c, &d, cmd_opt(&c->line, "force"));
	if (err || !c->line.json)
		return err;
	return cli_json(json_pack("{s:s, s:b}", "volume", volume, "mapped", false));
}
