/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/admin/keys.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/time.h"
#include "sys/config/text.h"
#include "sys/io/log.h"
#include "sys/keys/keys.h"

#define LOOK_NS 500000000u

static const char *address_text(const struct xbd_address *a, char text[INET6_ADDRSTRLEN])
{
	static const uint8_t mapped[12] = {[10] = 0xff, 0xff};

	if (!memcmp(a->b, mapped, sizeof(mapped)))
		return inet_ntop(AF_INET, a->b + 12, text, INET6_ADDRSTRLEN);
	return inet_ntop(AF_INET6, a->b, text, INET6_ADDRSTRLEN);
}

json_t *admin_json_keys(const struct net_info *info)
{
	char from[INET6_ADDRSTRLEN], fingerprint[16];
	json_t *list = json_array();

	for (int id = 0; id < (int)XBD_KEYS; id++) {
		const struct net_key *k = &info->key[id];

		if (!k->known)
			continue;
		snprintf(fingerprint, sizeof(fingerprint), "%08x", k->fingerprint);
		json_array_append_new(list,
				      json_pack("{s:i, s:s, s:s, s:b, s:b, s:s}", "id", id, "level",
						keys_level((uint8_t)id), "fingerprint",
						id ? fingerprint : "public", "signs", k->signs,
						"heard", k->in_use, "from",
						k->in_use ? address_text(&k->from, from) : ""));
	}
	return list;
}

static void log_keys(const struct net_info *info)
{
	for (int id = 0; id < (int)XBD_KEYS; id++)
		if (info->key[id].known)
			log_info("keys loaded: key %d (%s) is %s", id, keys_level((uint8_t)id),
				 info->key[id].signs ? "in use" : "accepted");
}

json_t *admin_load_keys(const struct xbd_conf *conf, struct net *n)
{
	char why[CONF_WHY_MAX];
	struct xbd_keyring kr;
	struct net_info info;

	if (keys_load(conf->key_file, &kr, why, sizeof(why)))
		return json_pack("{s:s}", "error", why);
	net_set_keyring(n, &kr);
	net_get_info(n, &info);
	log_keys(&info);
	return json_pack("{s:o}", "keys", admin_json_keys(&info));
}

/* The server of a network file system is not asked: this runs between requests. */
static struct key_file_stamp stamp_file(const char *path)
{
	struct statx st;

	if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_INO | STATX_CTIME, &st))
		return (struct key_file_stamp){0};
	return (struct key_file_stamp){st.stx_ino,
				       (uint64_t)st.stx_ctime.tv_sec * NS_S + st.stx_ctime.tv_nsec};
}

static bool is_same_stamp(struct key_file_stamp a, struct key_file_stamp b)
{
	return a.inode == b.inode && a.changed_ns == b.changed_ns;
}

/* The keys (bits) of the ring that the daemon has, too. */
static unsigned find_shared_keys(const struct xbd_keyring *kr, const struct net_info *info)
{
	unsigned shared = 0;

	for (unsigned id = 0; id < XBD_KEYS; id++)
		if (info->key[id].known && info->key[id].fingerprint == kr->fingerprint[id])
			shared |= 1u << id;
	return shared & kr->live;
}

static bool is_same_ring(const struct xbd_keyring *kr, const struct net_info *info)
{
	for (unsigned id = 0; id < XBD_KEYS; id++)
		if (info->key[id].known && !(kr->live >> id & 1))
			return false;
	return find_shared_keys(kr, info) == kr->live && info->key[kr->use].signs;
}

static enum key_news take_keys(const struct xbd_conf *conf, struct net *n, char *text, size_t size)
{
	const char *path = keys_path(conf->key_file);
	char why[CONF_WHY_MAX];
	struct xbd_keyring kr;
	struct net_info info;

	net_get_info(n, &info);
	if (keys_load(path, &kr, why, sizeof(why))) {
		snprintf(text, size,
			 "%s; the current keys remain in use until \"xbd key load\" succeeds", why);
		return KEYS_REFUSED;
	}
	if (is_same_ring(&kr, &info))
		return KEYS_SAME;
	if (!find_shared_keys(&kr, &info)) {
		snprintf(text, size,
			 "%s no longer contains any current key; the current keys remain in use "
			 "until \"xbd key load\" or a restart",
			 path);
		return KEYS_REFUSED;
	}
	net_set_keyring(n, &kr);
	snprintf(text, size, "keys loaded: %s has changed, key %u (%s) is in use", path, kr.use,
		 keys_level(kr.use));
	return KEYS_TAKEN;
}

bool admin_files_have_changed(struct key_watch *w, uint64_t now_ns, const char *const *paths)
{
	struct key_file_stamp before = w->seen;

	if (now_ns < w->look_at_ns)
		return false;
	w->look_at_ns = now_ns + LOOK_NS;
	for (w->seen = (struct key_file_stamp){0}; *paths; paths++) {
		struct key_file_stamp one = stamp_file(*paths);

		w->seen.inode += one.inode;
		w->seen.changed_ns += one.changed_ns;
	}
	if (!is_same_stamp(w->seen, before) || is_same_stamp(w->seen, w->read))
		return false;
	w->read = w->seen;
	return true;
}

enum key_news admin_follow_keys(struct key_watch *w, uint64_t now_ns, const struct xbd_conf *conf,
				struct net *n, char *text, size_t size)
{
	if (now_ns < w->look_at_ns ||
	    !admin_files_have_changed(w, now_ns, (const char *[]){keys_path(conf->key_file), NULL}))
		return KEYS_SAME;
	return w->seen.inode ? take_keys(conf, n, text, size) : KEYS_SAME;
}

uint64_t admin_keys_deadline(const struct key_watch *w)
{
	return is_same_stamp(w->seen, w->read) ? UINT64_MAX : w->look_at_ns;
}
