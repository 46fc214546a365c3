/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/cache.h"

#include <dirent.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/json_items.h"
#include "control/meta/follow.h"
#include "control/meta/clients.h"
#include "control/meta/snapshot.h"
#include "control/query/revision.h"

/* The names and labels of all copies but that of all volumes. */
static json_t *list_labels(const struct xbd_conf *conf)
{
	json_t *labels = json_array();
	char path[PATH_MAX], label[NAME_MAX + 1], *suffix;
	DIR *dir;

	meta_last_copy_path(conf, "", path);
	suffix = strrchr(path, '/');
	*suffix++ = 0;
	dir = opendir(path);
	for (struct dirent *e; dir && (e = readdir(dir));) {
		int len = (int)strlen(e->d_name) - (int)strlen(suffix);

		if (len <= 0 || strcmp(e->d_name + len, suffix))
			continue;
		snprintf(label, sizeof(label), "%.*s", len, e->d_name);
		if (!text_name(label, "volume", NULL, 0))
			json_array_append_new(labels, json_string(label));
	}
	if (dir)
		closedir(dir);
	return labels;
}

static bool is_uuid(const char *label)
{
	return !xbd_uuid_parse(label, &(struct xbd_uuid){0});
}

/* See proto/service.md. */
static const char *name_mark(const struct xbd_conf *conf, const char *name, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s.open", conf->etcd.copy_dir, name);
	return path;
}

static bool has_control_socket(const struct xbd_conf *conf, const char *kind, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s-%s.sock", conf->run_dir, kind, name);
	return !access(path, F_OK);
}

static bool has_uuid(struct meta *parser, json_t *texts, const struct xbd_uuid *uuid)
{
	const char *name;
	json_t *text;

	json_object_foreach(texts, name, text)
	{
		struct meta_volume v;
		bool is_same;

		if (meta_volume_parse(parser, name, json_string_value(text), &v))
			continue;
		is_same = uuid_equal(&v.uuid, uuid);
		meta_volume_free(&v);
		if (is_same)
			return true;
	}
	return false;
}

static bool is_renamed(const struct xbd_conf *conf, json_t *texts, const char *name)
{
	AUTO(meta_volume) v = {0};
	struct meta *copy = NULL;
	bool found = !meta_last_copy_load_own(&copy, conf, name) &&
		     !meta_volume_get(copy, name, &v) && has_uuid(copy, texts, &v.uuid);

	meta_close(copy);
	return found;
}

/* While its clients are parked, a volume has only its mark. */
static bool is_open(const struct xbd_conf *conf, json_t *texts, const char *name)
{
	char path[PATH_MAX];

	return has_control_socket(conf, "export", name) ||
	       has_control_socket(conf, "standby", name) ||
	       (!access(name_mark(conf, name, path), F_OK) && is_renamed(conf, texts, name));
}

static bool is_leftover(const struct xbd_conf *conf, json_t *texts, const char *name)
{
	return !json_object_get(texts, name) &&
	       !GUARD(CACHE_KEEPS_OPEN, is_open(conf, texts, name));
}

bool cache_has_leftovers(const struct xbd_conf *conf, json_t *texts)
{
	json_auto_t *labels = list_labels(conf);

	FOR_ITEMS (label, labels)
		if (!is_uuid(json_string_value(label)) &&
		    is_leftover(conf, texts, json_string_value(label)))
			return true;
	return false;
}

/* The names that only the former copy of all volumes has. */
static json_t *list_dropped(struct meta *former, json_t *texts)
{
	json_auto_t *before = NULL, *versions = NULL;
	json_t *dropped = json_array(), *text;
	const char *name;

	if (!former || meta_list_texts(former, "volume", &before, &versions))
		return dropped;
	json_object_foreach(before, name, text)
	{
		if (!json_object_get(texts, name))
			json_array_append_new(dropped, json_string(name));
	}
	return dropped;
}

/* Metadata that was wiped has no nodes, and after a restore the stores are ahead of it. */
static int check_current(struct cluster *cl)
{
	struct revisions r;
	int err = revisions_query(cl, NULL, &r);

	if (err || (!r.lost.number && r.replies && r.replies * 2 >= r.nodes))
		return err;
	return cluster_fail(cl, -ERR_METADATA_OUTDATED,
			    "the cached copy of the metadata is not updated: it has volumes that "
			    "the metadata lacks, and %s",
			    r.lost.number || !r.nodes ? "that may need \"xbd meta rebuild\""
						      : "too few nodes respond to confirm that");
}

/* A record may be damaged, or newer than the texts. */
static bool has_record(struct cluster *cl, const char *name)
{
	return meta_volume_version(cl->meta, name, &(uint64_t){0}) != -XBD_ENOTFOUND;
}

static void remove_leftovers(struct cluster *cl, json_t *texts, json_t *names)
{
	json_auto_t *labels = list_labels(cl->conf);
	char path[PATH_MAX];

	json_array_extend(labels, names);
	FOR_ITEMS (label, labels) {
		const char *name = json_string_value(label);

		/* A UUID labels the copy of a clone's bases. The copy of all volumes replaces it.
		 */
		if (!is_leftover(cl->conf, texts, name) ||
		    GUARD(CACHE_KEEPS_EXISTING, !is_uuid(name) && has_record(cl, name)))
			continue;
		(void)unlink(name_mark(cl->conf, name, path));
		meta_last_copy_remove(cl->conf, name);
	}
}

/* Version 0.1.5 keeps the secrets of clients in the copies of a clone's bases, too. */
static void remove_copies_with_secrets(const struct xbd_conf *conf)
{
	json_auto_t *labels = list_labels(conf);

	FOR_ITEMS (label, labels) {
		const char *name = json_string_value(label);
		AUTO(meta_clients) clients = {0};
		struct meta *copy = NULL;

		if (is_uuid(name) && !meta_last_copy_load_own(&copy, conf, name) &&
		    !meta_clients_get(copy, &clients) && clients.version)
			meta_last_copy_remove(conf, name);
		meta_close(copy);
	}
}

int cache_update(struct cluster *cl, const struct cache_records *r)
{
	json_auto_t *dropped = NULL;
	struct meta *former = NULL;
	bool forgets;
	int err;

	(void)meta_last_copy_load(&former, cl->conf, NULL);
	dropped = list_dropped(former, r->texts);
	forgets = json_array_size(dropped) || cache_has_leftovers(cl->conf, r->texts);
	err = forgets ? GUARD(CACHE_OUTLIVES_LOSS, check_current(cl)) : 0;
	if (err && former) /* a revocation must not wait */
		(void)meta_last_copy_save_all(former, NULL, r->clients, cl->conf, NULL, 0);
	meta_close(former);
	err = err
		      ?: meta_last_copy_save_all(r->common, r->texts, r->clients, cl->conf, cl->why,
						 sizeof(cl->why));
	if (!err && forgets)
		remove_leftovers(cl, r->texts, dropped);
	if (!err && r->clients)
		remove_copies_with_secrets(cl->conf);
	return err;
}
