/* SPDX-License-Identifier: BSD-2-Clause */
/* For a process that follows the records of many volumes with one connection. */
#ifndef XBD_META_FOLLOW_H
#define XBD_META_FOLLOW_H

#include <jansson.h>

#include "control/meta/meta.h"

/* With META_CHANGED: the backend or its settings are new, or restored, so that versions may recur.
 */
#define META_RENEWED 4
/* With a focus and META_CHANGED: more than the records of volumes may have changed. */
#define META_COMMON 8

/*
 * From now on, news may be only of the nodes and of the volumes that are keys of this object, which
 * gets a new reference. An empty one stands for all volumes and the clients, without relayed
 * requests.
 */
void meta_focus(struct meta *m, json_t *volumes);

/*
 * As meta_watch, but also with these bits. The wait ends when wake_fd is readable, in place of
 * stop_fd. It is the same in all calls; -1 = none.
 */
int meta_await_news(struct meta *m, unsigned wait_ms, int wake_fd);

/*
 * *versions: a new object, also after an error, with the version of each key of a kind ("volume")
 * by name, at least from `first` to `last`. It takes etcd one request, which returns no texts.
 */
int meta_list_versions(struct meta *m, const char *kind, const char *first, const char *last,
		       json_t **versions);

/* 0 = there is no such key. */
static inline uint64_t meta_find_version(const json_t *versions, const char *name)
{
	return (uint64_t)json_integer_value(json_object_get(versions, name));
}

/* Two new objects, also after an error: the text and the version of each key of a kind. */
int meta_list_texts(struct meta *m, const char *kind, json_t **texts, json_t **versions);
/* As meta_volume_get, from the text of its record. */
int meta_volume_parse(struct meta *m, const char *name, const char *text, struct meta_volume *v);
/* As meta_get_optional. */
int meta_volume_get_text(struct meta *m, const char *name, char **text, uint64_t *version);
/* As meta_follow_rename, by the result of meta_volume_list. */
bool meta_find_rename(const struct meta_volume *all, size_t n, const struct xbd_uuid *volume,
		      char name[XBD_NAME_MAX + 1]);

/* Loads the libraries that this location needs, which can take 100 ms. */
void meta_preload(const char *location);

#endif
