/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The keys of a running daemon: read at its start, when `xbd key load` says so, and when a step of
 * a rotation has come into the key file.
 */
#ifndef XBD_ADMIN_KEYS_H
#define XBD_ADMIN_KEYS_H

#include <jansson.h>

#include "sys/config/config.h"
#include "sys/net/net.h"

/* {"cmd":"load_keys"}: read the file again. {"keys":[...]} or {"error":...}, then nothing changes.
 */
json_t *admin_load_keys(const struct xbd_conf *conf, struct net *n);
/* [{"id","fingerprint","signs","heard","from"}]: the keys that are accepted. */
json_t *admin_json_keys(const struct net_info *info);

/* What tells that a file was changed; all zero = there is none. */
struct key_file_stamp {
	uint64_t inode, changed_ns;
};

/* Zeroed before its first use. */
struct key_watch {
	uint64_t look_at_ns;
	struct key_file_stamp seen, read;
};

/* Looks at the files, up to a NULL, twice a second. True once they have changed and then stayed. */
bool admin_files_have_changed(struct key_watch *w, uint64_t now_ns, const char *const *paths);

#define KEY_NEWS_MAX (CONF_WHY_MAX + 128)
enum key_news { KEYS_SAME, KEYS_TAKEN, KEYS_REFUSED };

/*
 * To be called in each turn: looks at the key file twice in a second. A changed file is taken once
 * it stays the same, and only if it has a key that is accepted now: the file of another cluster
 * would cut the daemon off. `text` gets a line for the log unless the result is KEYS_SAME.
 */
enum key_news admin_follow_keys(struct key_watch *w, uint64_t now_ns, const struct xbd_conf *conf,
				struct net *n, char *text, size_t size);
/* When a changed file is to be taken. An idle export is not woken just to look. */
uint64_t admin_keys_deadline(const struct key_watch *w);

#endif
