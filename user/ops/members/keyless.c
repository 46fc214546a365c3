/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/keyless.h"

#include "control/meta/revision.h"
#include "control/query/unlock.h"
#include "engine/health/hosts.h"
#include "ops/members/roster.h"
#include "sys/io/clock.h"

#define ROUND_MS   1000 /* the report's lock must be renewed */
#define LIST_MS	   5000
#define LACKING_MS 10000  /* between two trials of a key that is missing, */
#define HAVING_MS  300000 /* ... and of one that fits */

static void list_volumes(struct keyless *k, struct cluster *cl)
{
	struct meta_volumes all = {0};
	struct meta_revision r;
	json_t *trials;

	if (clock_now_ms() < k->list_ms)
		return;
	k->list_ms = clock_now_ms() + LIST_MS;
	if (meta_revision_get(cl->meta, &r) || r.version == k->revision ||
	    cluster_list_volumes(cl, &all))
		return;
	trials = json_object();
	FOR_EACH (v, all)
		(void)json_object_set(trials, UUID_TEXT(&v->uuid),
				      json_object_get(k->trials, UUID_TEXT(&v->uuid)));
	meta_volumes_free(&k->volumes);
	json_decref(k->trials);
	*k = (struct keyless){all, r.version, k->list_ms, trials};
}

static bool lacks_key(const struct keyless *k, const struct meta_volume *v)
{
	return json_is_true(
		json_object_get(json_object_get(k->trials, UUID_TEXT(&v->uuid)), "lacks"));
}

/* Nodes that do not respond leave the last result. */
static void try_keys(struct keyless *k, struct cluster *cl, const struct meta_volume *v)
{
	struct volume_key key;
	const int err = encryption_unlock(cl, v, &key);
	const bool is_refused =
		err == -ENOKEY || err == -EKEYREJECTED || err == -EACCES || err == -EINVAL;

	volume_key_wipe(&key);
	(void)json_object_set_new(
		k->trials, UUID_TEXT(&v->uuid),
		json_pack("{s:b, s:I}", "lacks", is_refused || (err && lacks_key(k, v)), "again_ms",
			  (json_int_t)(clock_now_ms() + (err ? LACKING_MS : HAVING_MS))));
}

static int64_t find_due_ms(const struct keyless *k, const struct meta_volume *v)
{
	return get_number(json_object_get(k->trials, UUID_TEXT(&v->uuid)), "again_ms");
}

static bool needs_key(const struct meta_volume *v)
{
	return v->encrypted && !meta_is_hidden(v);
}

/* The most overdue one, so that all get their turn. NULL = none is due. */
static const struct meta_volume *find_due(const struct keyless *k)
{
	const struct meta_volume *found = NULL;
	int64_t due_ms = clock_now_ms();

	FOR_EACH (v, k->volumes)
		if (needs_key(v) && find_due_ms(k, v) < due_ms)
			due_ms = find_due_ms(k, found = v);
	return found;
}

void keyless_report(struct keyless *k, struct cluster *cl, json_t *report)
{
	const int64_t until_ms = clock_now_ms() + ROUND_MS;
	size_t len = 0;
	char *tags;

	if (*cl->conf->export.volume_key_command)
		return;
	list_volumes(k, cl);
	for (const struct meta_volume *v; clock_now_ms() < until_ms && (v = find_due(k));)
		try_keys(k, cl, v);
	tags = calloc(k->volumes.n * VOLUME_TAG_LEN + 1, 1);
	FOR_EACH (v, k->volumes)
		if (tags && needs_key(v) && lacks_key(k, v)) {
			volume_tag(v->name, tags + len);
			len += VOLUME_TAG_LEN;
		}
	(void)json_object_set_new(report, "keyless", json_string(tags));
	free(tags);
}
