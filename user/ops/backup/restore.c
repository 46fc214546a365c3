/* SPDX-License-Identifier: BSD-2-Clause */
#include <unistd.h>

#include "base/crc32c.h"
#include "base/guard.h"
#include "control/admin/admin.h"
#include "control/commit/events.h"
#include "control/query/ancestry.h"
#include "control/query/book.h"
#include "ops/backup/chain.h"
#include "ops/stream/stream.h"
#include "ops/volume/change.h"

#define KILLED_MS 15000u

/* The volume's name, which may be cut, its digest, and a random part. */
static int name_temporary(struct cluster *cl, struct restore *r)
{
	const char *name = r->request.name;
	struct xbd_uuid id;
	int err = cluster_new_uuid(cl, &id);

	snprintf(r->temporary, sizeof(r->temporary), RESTORING_PREFIX "%.36s-%08x%.*s", name,
		 crc32c(0, name, strlen(name)), (int)RESTORING_RANDOM, UUID_TEXT(&id));
	return err;
}

/* The lock of a killed restore lasts for a moment. */
static int await_other_restore(struct cluster *cl, const struct restore *r)
{
	for (struct deadline d = {.timeout_ms = KILLED_MS};;) {
		json_auto_t *claims = NULL;
		int err = cluster_open(cl, false) ?: claims_load(cl, &claims);
		const char *host = backup_find_restorer(r->temporary, claims);

		if (err || !host)
			return err;
		err = cluster_wait(cl, &d);
		if (err == -ETIMEDOUT)
			return cluster_fail(cl, -ERR_LOCKED,
					    "host %s is restoring it: wait for that, or stop it",
					    host);
		if (err)
			return err;
	}
}

/* A killed process has left its control socket, and the stores still count it as the owner. */
static int delete_temporary(struct cluster *cl, const char *name)
{
	struct deadline d = {.timeout_ms = KILLED_MS};
	char path[ADMIN_PATH_MAX];
	int err;

	do
		err = volume_delete(cl, name, DELETE_SNAPSHOTS, (char[XBD_NAME_MAX + 1]){0});
	while (err == -EBUSY && !cluster_wait(cl, &d));
	if (!err && !admin_path(path, sizeof(path), cl->conf->run_dir, "export", name))
		(void)unlink(path);
	return err == -XBD_ENOTFOUND ? 0 : err;
}

static int delete_leftovers(struct cluster *cl, const struct restore *r)
{
	const size_t len = strlen(r->temporary);
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(cl, &all);

	FOR_EACH (v, all)
		if (!err && strlen(v->name) == len &&
		    !strncmp(v->name, r->temporary, len - RESTORING_RANDOM) &&
		    (err = delete_temporary(cl, v->name)))
			return cluster_fail(cl, err,
					    "cannot delete the volume of another restore: %s",
					    cl->why);
	return err;
}

static int begin_restore(struct cluster *cl, struct restore *r)
{
	char host[XBD_NAME_MAX + 1];
	int err = name_temporary(cl, r) ?: GUARD(RESTORE_ALONE, await_other_restore(cl, r));

	err = err
		      ?: backup_announce_restore(cl, r->temporary, event_name_host(cl->conf, host),
						 &r->announcement);
	return err ?: delete_leftovers(cl, r);
}

static void add_present_keys(struct cluster *cl, struct backup_chain *c)
{
	AUTO(meta_volumes) all = {0};
	AUTO(nodes) nodes = {0};
	const struct meta_volume *v;
	struct xbd_book_keys keys;

	if (cluster_open(cl, false) ?: cluster_list_volumes(cl, &all) ?: nodes_load(cl, &nodes))
		return;
	v = ancestry_find(all.at, all.n, &c->r->file->uuid);
	if (v && !book_read_start(cl, &nodes, v, XBD_BOOK_KEYS, &keys, sizeof(keys)) &&
	    keys.magic == XBD_BOOK_KEYS_MAGIC && keys.nslots <= XBD_KEY_SLOTS)
		backup_chain_add_keys(c, &keys);
}

static int receive_chain(struct cluster *cl, struct backup_chain *c)
{
	const char *volume = c->r->temporary;
	const struct backup_file *file = c->r->file;
	struct receive x = {.transfer = {cl, volume, -1, backup_chain_follow, .ctx = c},
			    .request = c->r->request,
			    .input_bytes = c->layers.n == 1 ? file->bytes : file->data_bytes,
			    .layers = &c->layers};
	int err;

	x.request.name = volume;
	cluster_close(cl); /* the folder may have blocked for longer than a lease of locks lasts */
	err = stream_receive(&x);
	cluster_close(cl); /* the receive may have left a read-only copy of the metadata */
	return err;
}

static int fill_volume(struct cluster *cl, struct restores *all, struct restore *r,
		       bool *is_damaged)
{
	AUTO(backup_chain) c = {all, r};
	int err = backup_chain_read(cl, &c);

	if (!err && GUARD(RESTORE_ADDS_KEYS, c.layers.nkeys))
		add_present_keys(cl, &c);
	err = err ?: receive_chain(cl, &c);
	*is_damaged = c.layers.is_damaged;
	if (*is_damaged)
		return backup_chain_explain_damage(cl, &c, err);
	if (c.layers.lacks_snapshot)
		cluster_note(cl, "volume %s gets no snapshot, because its stores are nearly full",
			     r->request.name);
	return err;
}

static void end_restore(struct cluster *cl, struct restore *r, bool keeps_hold)
{
	if (r->announcement && !r->is_done && !r->replaces && delete_temporary(cl, r->temporary))
		cluster_note(cl, "the next restore deletes volume %s: %s", r->temporary, cl->why);
	lock_holder_free(r->announcement);
	r->announcement = NULL;
	if (keeps_hold)
		return;
	folder_release(r->folder, r->backup, r->hold);
	r->hold = 0;
}

int backup_restore_group(struct cluster *cl, struct restores *all, struct restores group)
{
	bool is_damaged = false;
	struct failure first;
	int err = 0;

	FOR_EACH (r, group)
		err = err ?: backup_blame(cl, r, begin_restore(cl, r));
	FOR_EACH (r, group)
		if (!r->replaces)
			err = err ?: backup_blame(cl, r, fill_volume(cl, all, r, &is_damaged));
	err = err ?: backup_replace_group(cl, all, group, &is_damaged);
	FOR_EACH (r, group) {
		if (r->replaces)
			continue;
		err = err
			      ?: backup_blame(
					 cl, r,
					 volume_rename(cl, r->temporary, r->request.name, false));
		r->is_done = !err;
	}
	first = cluster_save_failure(cl, err);
	FOR_EACH (r, group)
		end_restore(cl, r, err && !is_damaged);
	return cluster_restore_failure(cl, &first);
}
