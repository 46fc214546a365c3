/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the metadata: records as texts. */
#ifndef XBD_META_PRIVATE_H
#define XBD_META_PRIVATE_H

#include "control/meta/backend.h"
#include "control/meta/codec.h"
#include "control/meta/fields.h"
#include "control/meta/write.h"

struct meta {
	const struct meta_backend_ops *ops;
	void *ctx;
	char place[CONF_PATH_MAX]; /* for messages */
	char location[CONF_PATH_MAX];
	struct meta_options options;
	struct conf_etcd etcd; /* of the options, as the settings are now */
	int64_t reload_at;
	bool has_new_setting; /* `meta` has changed since meta_watch last returned */
	struct meta_txn *txn; /* that is being staged */
	json_t *guards;	      /* see meta_guard_with; NULL before the first */
	json_t *focus;	      /* see meta_focus */
	char why[META_WHY_MAX];
};

#define meta_fail(m, err, ...) text_why((m)->why, sizeof((m)->why), err, __VA_ARGS__)

/* Replaces the message for -XBD_ESTALE, -XBD_ENOTFOUND and -XBD_EEXISTS. Returns err. */
int meta_explain(struct meta *m, const char *key, int err);
/* As in backend.h, with the reason in m->why. */
int meta_get(struct meta *m, const char *key, char **text, uint64_t *version);
/* Takes step->text. Outside a transaction, applies the step and sets *version, which may be NULL.
 */
int meta_add_step(struct meta *m, const char *key, struct meta_step step, uint64_t *version);
/* As meta_put, but the record keeps its unknown fields. */
int meta_update(struct meta *m, const struct meta_schema *schema, const char *key, char *text,
		uint64_t *version);
/* Puts the record's location before the reason in m->why. Returns err. */
int meta_bad_record(struct meta *m, const char *key, int err);
/* Calls `visit` with the key of one record, or of each record of a kind until it fails. Invalid
 * names are skipped: they are not records, but an editor's backup files, for example. */
typedef int meta_visit_fn(struct meta *m, const char *key, void *arg);
int meta_visit(struct meta *m, const char *kind, const char *name, meta_visit_fn *visit, void *arg);
int meta_visit_all(struct meta *m, const char *kind, meta_visit_fn *visit, void *arg);
/* Calls `found` for each record of a kind, in the order of their names, until it fails. All are of
 * one revision, unlike those of meta_visit_all. */
int meta_scan(struct meta *m, const char *kind, meta_found_fn *found, void *arg);
/* The same for several keys and kinds, as in struct meta_cursor. */
int meta_scan_keys(struct meta *m, const char *const *keys, meta_found_fn *found, void *arg);
/* Keep records in a JSON array, until their list is known to be complete. */
meta_found_fn meta_records_add;
int meta_records_report(const json_t *records, meta_found_fn *found, void *arg);
/* What a scan has collected. */
struct meta_list {
	struct meta *m;
	void *at;
	size_t n, room;
};
/* Element number l->n, zeroed; the caller counts it. NULL = no memory. */
void *meta_list_add(struct meta_list *l, size_t size);
/* All zero if the records are here to stay. */
int meta_forward_get(struct meta *m, struct meta_forward *f);

/* Adds the unknown fields of the key's stored record, if it has one, to *text. */
int meta_keep_stored_fields(struct meta *m, const char *key, const struct meta_schema *schema,
			    char **text);

/* snapshot.c: the file of a cached copy. A snapshot's ctx is such an object of texts by key. */
[[nodiscard]] int meta_copy_save(json_t *records, const char *path, char *why, size_t why_size);
int meta_copy_load(struct meta **out, const char *path);

#endif
