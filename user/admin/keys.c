/* SPDX-License-Identifier: BSD-2-Clause */
#include "admin/keys.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "config/text.h"
#include "io/log.h"
#include "keys/keys.h"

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
