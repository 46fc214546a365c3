/* SPDX-License-Identifier: BSD-2-Clause */
/* volume resize, standby, handover, delete, rename and rekey */
#include <strings.h>
#include <unistd.h>

#include "cmd/cluster.h"
#include "cmd/map.h"
#include "cmd/unit.h"
#include "cmd/volume.h"
#include "control/query/service.h"
#include "control/query/take_over.h"
#include "serve/device/device.h"
#include "control/query/mirrors.h"
#include "ops/backup/backup.h"
#include "ops/mirror/mirror.h"
#include "ops/members/members.h"
#include "ops/volume/change.h"
#include "ops/volume/encryption.h"
#include "volume/volume.h"

int cmd_volume_resize(struct cli *c)
{
	const char *name = c->line.arg[0];
	struct volume_resize r = {.growth = {.size = cmd_opt_size(&c->line, "size", 0),
					     .relative = *cmd_opt(&c->line, "size") == '+',
					     .thin = cmd_opt(&c->line, "thin"),
					     .ends_snapshots = cmd_opt(&c->line, "end-snapshots")},
				  .reconnects = cmd_opt(&c->line, "reconnect")};
	uint64_t old;
	int err;

	if (create_check_size(c))
		return CMD_USAGE;
	err = volume_resize(&c->cluster, name, &r);
	if (err)
		return err == -EDOM ? cli_usage(c, "%s", c->cluster.why) : cli_result(c, err);
	old = r.growth.old_size;
	c->cluster.has_changed |= r.size != old || r.reconnects;
	if (r.served == r.size)
		map_grow(c);
	if (r.size == old)
		cli_print(c, "volume %s: size is already %s\n", name, SIZE_TEXT(old));
	else
		cli_print(c, "volume %s: %s, was %s; %s\n", name, SIZE_TEXT(r.size), SIZE_TEXT(old),
			  r.served && r.served < r.size
				  ? "the export on this host still serves the "
				    "old size: see its log, or restart it"
				  : "NBD clients see the new size when they connect");
	return cli_pack(c, "{s:s, s:I, s:I, s:I}", "name", name, "size", (json_int_t)r.size,
			"old_size", (json_int_t)old, "shards", (json_int_t)r.nshards);
}

/*
 * A host may export volumes without having joined, so an unknown one is only noted. The list also
 * changes if the roster cannot be read, as by a user other than root.
 */
static int set_standbys(struct cli *c, struct meta_standbys *hosts,
			const struct meta_standbys *expected)
{
	const char *volume = c->line.arg[0];
	bool is_managed = cli_is_managed(c), has_all = false;
	AUTO(site) s = {0};
	int err;

	site_init(&s, &c->cluster, unit_run);
	err = is_managed ? members_check_hosts(&s, hosts, &has_all) : 0;
	if (err && (err != -XBD_ENOTFOUND || !c->line.json))
		cli_note("%s", s.cl.why);
	is_managed &= !err || err == -XBD_ENOTFOUND;
	err = is_managed && !has_all ? cli_site_result(c, &s, members_fix_standbys(&s, volume)) : 0;
	err = err ?: cli_result(c, volume_set_standbys(&c->cluster, volume, hosts, expected));
	if (err || !is_managed || !hosts->n || cmd_opt(&c->line, "no-start"))
		return err;
	if (members_start_standbys(&s, volume, has_all))
		cli_note("%s", s.cl.why);
	return 0;
}

int cmd_volume_standby(struct cli *c)
{
	const char *volume = c->line.arg[0], *list = c->line.arg[1];
	const char *expect = cmd_opt(&c->line, "expect");
	bool none = cmd_opt(&c->line, "none");
	struct meta_standbys hosts = {0}, old = {0};
	struct meta_volume v;
	int err;

	if (list && none)
		return cli_usage(c, "specify hosts or --none, not both");
	if (expect && !list && !none)
		return cli_usage(c, "--expect needs hosts or --none");
	if ((list && standbys_parse(c, list, &hosts)) ||
	    (expect && strcmp(expect, "-") && standbys_parse(c, expect, &old)))
		return CMD_USAGE;
	if (list || none) {
		err = set_standbys(c, &hosts, expect ? &old : NULL);
	} else {
		err = cli_result(c, cluster_get_volume(&c->cluster, volume, &v));
		hosts = v.standbys;
		meta_volume_free(&v);
	}
	if (err)
		return err;
	cli_print(c, "volume %s: named standbys: %s\n", volume, STANDBYS_TEXT(&hosts));
	return cli_pack(c, "{s:s, s:o}", "name", volume, "standbys", standbys_json(&hosts));
}

int cmd_volume_handover(struct cli *c)
{
	const char *volume = c->line.arg[0];

	if (cli_check_name(c, volume, "volume name") ||
	    cli_result(c, take_over_by_standby(&c->cluster, volume, VOLUME_SUMMON_MS)))
		return CMD_FAILED;
	cli_print(c, "volume %s: served by this host\n", volume);
	return cli_pack(c, "{s:s, s:b}", "name", volume, "serving", true);
}

static int close_unless_mapped(struct cluster *cl, const char *volume)
{
	struct mapped_device device;

	if (!device_list(volume, &device, 1)) {
		service_close(cl, volume);
		return 0;
	}
	return cluster_fail(cl, -XBD_EINUSE,
			    "volume %s is mapped to /dev/%s: run \"xbd unmap %s\" first", volume,
			    device.name, volume);
}

/* Closes the metadata again, because an answer may take long. */
static int look_up_uuid(struct cluster *cl, const char *name, struct xbd_uuid *out)
{
	AUTO(meta_volume) v = {0};
	int err = cluster_open(cl, false) ?: cluster_get_volume(cl, name, &v);

	*out = v.uuid;
	cluster_close(cl);
	return err;
}

/* Scripts and pipelines are never asked. Nor is anybody, for a volume that does not exist. */
static int confirm_deletion(struct cli *c, const char *name)
{
	struct xbd_uuid before, now;
	char answer[16];

	if (cmd_opt(&c->line, "yes") || c->line.json || !isatty(STDIN_FILENO) ||
	    !isatty(STDOUT_FILENO) || !isatty(STDERR_FILENO) ||
	    look_up_uuid(&c->cluster, name, &before) == -XBD_ENOTFOUND)
		return 0;
	fprintf(stderr, "delete volume %s and all of its data? [y/N] ", name);
	if (!fgets(answer, sizeof(answer), stdin) ||
	    (strcasecmp(answer, "y\n") && strcasecmp(answer, "yes\n")))
		return cli_error(c, -EINTR, "not confirmed: volume %s stays", name);
	if (look_up_uuid(&c->cluster, name, &now) || uuid_zero(&before) ||
	    uuid_equal(&before, &now))
		return 0;
	return cli_error(c, -XBD_ESTALE, "another volume is now named %s: nothing was deleted",
			 name);
}

int cmd_volume_delete(struct cli *c)
{
	const char *name = c->line.arg[0];
	unsigned flags = (cmd_opt(&c->line, "force") ? DELETE_FORCE : 0) |
			 (cmd_opt(&c->line, "with-snapshots") ? DELETE_SNAPSHOTS : 0);
	char kept_as[XBD_NAME_MAX + 1] = "";
	int err;

	if (confirm_deletion(c, name))
		return CMD_FAILED;
	err = close_unless_mapped(&c->cluster, name)
		      ?: mirror_delete_volume(&c->cluster, name, flags, kept_as);
	if (cli_result(c, err) && err == -ENOTCONN)
		cli_note("volume %s remains in the metadata; fix the problem and delete it again; "
			 "--force skips nodes that are down",
			 name);
	if (err)
		return CMD_FAILED;
	unit_disable_volume(name, NULL);
	cli_print(c, "volume %s: deleted%s%s\n", name,
		  *kept_as ? "; what its clones need stays as " : "", kept_as);
	return cli_pack(c, "{s:s, s:b, s:s*}", "name", name, "deleted", true, "kept_as",
			*kept_as ? kept_as : NULL);
}

int cmd_volume_rename(struct cli *c)
{
	const char *old = c->line.arg[0], *name = c->line.arg[1];

	if (cli_check_name(c, name, "volume name"))
		return CMD_USAGE;
	if (!strcmp(old, name))
		return cli_usage(c, "the new name is the same as the old one");
	if (cli_result(c, close_unless_mapped(&c->cluster, old)
				  ?: volume_rename(&c->cluster, old, name,
						   cmd_opt(&c->line, "force"))))
		return CMD_FAILED;
	unit_disable_volume(old, name);
	if (volume_keep_key(&c->cluster, name))
		cli_note("on this host, %s", c->cluster.why);
	(void)service_offers(&c->cluster, name); /* the next command may use its socket */
	cli_print(c, "volume %s: renamed to %s\n", old, name);
	return cli_pack(c, "{s:s, s:s}", "name", name, "old_name", old);
}

static void explain_mirrored_keys(struct cluster *cl, const char *name)
{
	AUTO(meta_volume) v = {0};
	struct xbd_book_mirror m;

	if (cluster_get_volume(cl, name, &v) || mirror_read(cl, &v, &m) || !m.magic)
		return;
	if (xbd_mirror_is_copy(&m))
		cli_note("the primary of its mirror keeps its keys: replace them there too");
	else
		cli_note("install the new key at the other site of its mirror: the next round "
			 "retires the old key at that site, unless \"xbd status\" there reports "
			 "MIRROR_OWN_KEYS");
}

static void explain_backed_up_keys(struct cluster *cl, const char *name)
{
	struct meta_backup b;

	if (backup_find_schedule(cl, name, &b))
		cli_note(
			"keep the former key for any backups and streams that were written before");
	else
		cli_note("keep the former key: the backups in %s need it until the next one is "
			 "complete, which starts within a minute, and so do earlier copies of them",
			 b.folder);
}

int cmd_volume_rekey(struct cli *c)
{
	const char *name = c->line.arg[0], *path = cmd_opt(&c->line, "new-key");
	const char *command = cmd_opt(&c->line, "new-key-command");
	int keys;

	if (!path == !command)
		return cli_usage(c, "give either --new-key or --new-key-command");
	if (cli_check_name(c, name, "volume name"))
		return CMD_USAGE;
	keys = volume_rekey(&c->cluster, name, path ?: "", command ?: "",
			    cmd_opt(&c->line, "keep-old"));
	if (keys < 0)
		return cli_result(c, keys);
	if (!cmd_opt(&c->line, "keep-old")) {
		explain_mirrored_keys(&c->cluster, name);
		explain_backed_up_keys(&c->cluster, name);
	}
	if (keys == 1)
		cli_print(c, "volume %s opens only with the new key now\n", name);
	else
		cli_print(c, "volume %s opens with the new key and %d other%s\n", name, keys - 1,
			  PLURAL(keys - 1));
	return cli_pack(c, "{s:s, s:i}", "name", name, "keys", keys);
}

int cmd_volume_prune_keys(struct cli *c)
{
	const char *name = c->line.arg[0];

	if (cli_check_name(c, name, "volume name"))
		return CMD_USAGE;
	if (cli_result(c, volume_prune_keys(&c->cluster, name)))
		return CMD_FAILED;
	cli_print(c, "volume %s opens only with its own keys and those of the last stream now\n",
		  name);
	return cli_pack(c, "{s:s}", "name", name);
}
