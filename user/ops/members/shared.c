/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/shared.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "base/guard.h"
#include "sys/config/lists.h"

#define AGENT	(1u << DAEMON_AGENT)
#define NODE	(1u << DAEMON_NODE)
#define MANAGER (1u << DAEMON_MANAGER)
#define METRICS (1u << DAEMON_METRICS)
#define EXPORT	(1u << DAEMON_EXPORT)

const struct shared_setting shared_settings[] = {
	{"spin_us", NODE | EXPORT},
	{"full_percent", MANAGER | METRICS},
	{"shutdown_wait_s", 0},
	{"node.scrub_rate", NODE},
	{"node.scrub_hours", NODE},
	{"node.reopen_s", NODE},
	{"node.defrag_rate", NODE},
	{"export.map_driver", 0},
	{"export.connections_max", EXPORT},
	{"export.handshake_ms", EXPORT},
	{"export.fallback", EXPORT},
	{"export.lag_ms", EXPORT},
	{"export.ops_max", EXPORT},
	{"export.window", EXPORT},
	{"export.on_no_quorum", EXPORT},
	{"export.no_quorum_ms", EXPORT},
	{"export.move_rate", EXPORT | MANAGER},
	{"export.fold", EXPORT},
	{"export.fan_out", EXPORT},
	{"export.direct_reads", EXPORT},
	{"export.spin_us", EXPORT},
	{"export.fan_mark", EXPORT},
	{"export.relay", EXPORT},
	{"manager.replace_after_s", AGENT | MANAGER | METRICS},
	{"manager.balance", MANAGER | METRICS},
	{"notify.mail_to", 0},
	{"metrics.listen", METRICS},
	{"metrics.page_hosts", METRICS},
	{NULL},
};

const struct shared_setting *shared_find(const char *name)
{
	for (const struct shared_setting *k = shared_settings; k->name; k++)
		if (!strcmp(k->name, name))
			return k;
	return NULL;
}

static bool is_on_every_host(const char *address)
{
	struct sockaddr_storage at;
	const struct in6_addr *six = &((struct sockaddr_in6 *)&at)->sin6_addr;
	uint32_t four;

	if (text_addr(address, 1, &at, NULL, NULL, 0))
		return false;
	if (at.ss_family == AF_INET6)
		return IN6_IS_ADDR_UNSPECIFIED(six) || IN6_IS_ADDR_LOOPBACK(six);
	four = ntohl(((struct sockaddr_in *)&at)->sin_addr.s_addr);
	return !four || four >> 24 == IN_LOOPBACKNET;
}

/* Any other character could end the value in the file, and begin another setting. */
static bool is_plain(const char *value)
{
	for (const char *c = value; *c; c++)
		if (*c < ' ' || *c > '~' || *c == '"' || *c == '\\')
			return false;
	return true;
}

int shared_check(const char *name, const char *value, char canonical[SHARED_VALUE_MAX], char *why,
		 size_t why_size)
{
	const struct conf_key *key = conf_find(name);
	struct xbd_conf conf;
	int err;

	if (key && GUARD(SETTING_IS_SHARED, !shared_find(name)))
		return text_why(why, why_size, -XBD_ECONFIG,
				"%s cannot be shared: set it in " CONF_FILE " of each host", name);
	if (GUARD(SETTING_IS_PLAIN, !is_plain(value)))
		return text_why(why, why_size, -XBD_ECONFIG,
				"%s: the value must be printable ASCII without \" and \\", name);
	conf_defaults(&conf);
	err = conf_set(&conf, name, value, why, why_size);
	if (err || !key)
		return -XBD_ECONFIG;
	if (key->kind == CONF_ADDR && !is_on_every_host(value))
		return text_why(why, why_size, -XBD_ECONFIG,
				"%s: not every host has this address: use 0.0.0.0, :: or a "
				"loopback address",
				name);
	conf_value_text(&conf, key, canonical, SHARED_VALUE_MAX);
	return 0;
}

int shared_check_new(const char *name, const char *value, char canonical[SHARED_VALUE_MAX],
		     char *why, size_t why_size)
{
	const struct conf_key *key = conf_find(name);
	char what[CONF_WHY_MAX], list[LIST_TEXT];
	int err;

	if (!key || (key->kind != CONF_MAIL && key->kind != CONF_HOSTS) ||
	    strlen(value) >= LIST_TEXT)
		return shared_check(name, value, canonical, why, why_size);
	if (key->kind == CONF_MAIL)
		err = recipients_parse(value, list, what, sizeof(what));
	else
		err = host_names_parse(value, list, what, sizeof(what));
	if (err)
		return text_why(why, why_size, -XBD_ECONFIG, "%s: %s", name, what);
	return shared_check(name, list, canonical, why, why_size);
}

char *shared_format(const json_t *roster)
{
	char *text = NULL, canonical[SHARED_VALUE_MAX];
	const char *name;
	json_t *value;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	if (!f)
		return NULL;
	fputs("# Written by xbd cluster, which reverts changes. See xbd-config-set(1).\n", f);
	json_object_foreach(json_object_get(roster, "settings"), name, value)
	{
		if (json_is_string(value) &&
		    !shared_check(name, json_string_value(value), canonical, NULL, 0))
			fprintf(f, "%s = \"%s\";\n", name, canonical);
	}
	fclose(f);
	return text;
}
