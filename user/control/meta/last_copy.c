/* SPDX-License-Identifier: BSD-2-Clause */
/* The files of this host's cached copies, in etcd.copy_dir. snapshot.h has the interface. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/time.h"
#include "control/meta/clients.h"
#include "control/meta/private.h"
#include "control/meta/snapshot.h"
#include "sys/config/paths.h"

#define ALL_LABEL     "@all"	 /* no volume has this name */
#define CLIENTS_LABEL "@clients" /* their secrets, which belong to that copy */

/*
 * Clusters that are used on one host may have volumes of the same name. The copy is named after the
 * present settings, which the next start will read.
 */
void meta_last_copy_path(const struct xbd_conf *conf, const char *volume, char path[PATH_MAX])
{
	struct conf_etcd etcd = conf->etcd;
	const char *meta = meta_update_location(conf->meta, &etcd);
	uint32_t cluster =
		crc32c(crc32c(0, meta, strlen(meta) + 1), etcd.prefix, strlen(etcd.prefix));

	snprintf(path, PATH_MAX, "%s/%s.%08x.records", etcd.copy_dir, volume, cluster);
}

static int save_labeled(json_t *records, const struct xbd_conf *conf, const char *label, char *why,
			size_t why_size)
{
	char path[PATH_MAX], dir[CONF_PATH_MAX];

	meta_last_copy_path(conf, label, path);
	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(path, '/') - path), path);
	(void)path_make_dir(dir); /* else the file says what is wrong */
	return meta_copy_save(records, path, why, why_size);
}

/* Takes no secrets along. */
static int save_copy(json_t *all, const struct xbd_conf *conf, const char *label, char *why,
		     size_t why_size)
{
	json_auto_t *records = json_copy(all);

	if (!records)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	json_object_del(records, META_KEY_CLIENTS);
	return save_labeled(records, conf, label, why, why_size);
}

/* text: NULL = there is no such record. */
static int save_clients(json_t *text, const struct xbd_conf *conf, char *why, size_t why_size)
{
	json_auto_t *records = json_pack("{s:O*}", META_KEY_CLIENTS, text);

	if (!text) {
		meta_last_copy_remove(conf, CLIENTS_LABEL);
		return 0;
	}
	return save_labeled(records, conf, CLIENTS_LABEL, why, why_size);
}

/* Version 0.1.5 keeps the clients in the same file. */
static int load_all(struct meta **out, const struct xbd_conf *conf)
{
	struct meta *clients = NULL;
	char path[PATH_MAX];
	int err;

	meta_last_copy_path(conf, ALL_LABEL, path);
	err = meta_copy_load(out, path);
	meta_last_copy_path(conf, CLIENTS_LABEL, path);
	if (!err && !meta_copy_load(&clients, path))
		json_object_update_missing((*out)->ctx, clients->ctx);
	meta_close(clients);
	return err;
}

static bool has_volume(const struct meta *snapshot, const char *volume)
{
	char key[META_KEY_MAX];

	snprintf(key, sizeof(key), "volume/%s", volume);
	return json_object_get(snapshot->ctx, key);
}

int meta_last_copy_save(struct meta *snapshot, const struct xbd_conf *conf, const char *volume,
			char *why, size_t why_size)
{
	if (!has_volume(snapshot, volume) && !json_object_get(snapshot->ctx, "cluster"))
		return 0;
	return save_copy(snapshot->ctx, conf, volume, why, why_size);
}

int meta_last_copy_save_all(const struct meta *common, json_t *texts, const char *clients,
			    const struct xbd_conf *conf, char *why, size_t why_size)
{
	json_auto_t *records = json_copy(common->ctx);
	char key[META_KEY_MAX];
	const char *name;
	json_t *text;

	XBD_ASSERT(meta_is_snapshot(common));
	if (clients && json_object_set_new(records, META_KEY_CLIENTS, json_string(clients)))
		return text_why(why, why_size, -ENOMEM, "out of memory");
	json_object_foreach(texts, name, text)
	{
		snprintf(key, sizeof(key), "volume/%s", name);
		if (json_object_set(records, key, text))
			return text_why(why, why_size, -ENOMEM, "out of memory");
	}
	return save_clients(json_object_get(records, META_KEY_CLIENTS), conf, why, why_size)
		       ?: save_copy(records, conf, ALL_LABEL, why, why_size);
}

static uint64_t read_mtime_ns(const char *path)
{
	struct stat st;

	return lstat(path, &st) ? 0
				: (uint64_t)st.st_mtim.tv_sec * NS_S + (uint64_t)st.st_mtim.tv_nsec;
}

int meta_last_copy_load_own(struct meta **out, const struct xbd_conf *conf, const char *volume)
{
	char path[PATH_MAX];

	if (text_name(volume, "volume", NULL, 0))
		return -EINVAL;
	meta_last_copy_path(conf, volume, path);
	return meta_copy_load(out, path);
}

/* A UUID as the label stands for a volume with its ancestors. */
int meta_last_copy_load(struct meta **out, const struct xbd_conf *conf, const char *volume)
{
	char path[PATH_MAX], of_all[PATH_MAX];
	struct meta *all;

	meta_last_copy_path(conf, ALL_LABEL, of_all);
	if (!volume)
		return load_all(out, conf);
	if (text_name(volume, "volume", NULL, 0))
		return -EINVAL;
	meta_last_copy_path(conf, volume, path);
	if (read_mtime_ns(of_all) > read_mtime_ns(path) && !load_all(&all, conf)) {
		if (has_volume(all, volume) || !xbd_uuid_parse(volume, &(struct xbd_uuid){0})) {
			*out = all;
			return 0;
		}
		meta_close(all);
		return -ENOENT;
	}
	return meta_copy_load(out, path);
}

void meta_last_copy_remove(const struct xbd_conf *conf, const char *volume)
{
	char path[PATH_MAX];

	meta_last_copy_path(conf, volume, path);
	(void)remove(path);
}
