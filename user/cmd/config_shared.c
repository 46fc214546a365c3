/* SPDX-License-Identifier: BSD-2-Clause */
/* config set, config unset, config list */
#include "ops/members/settings.h"
#include "ops/members/upgrade.h"
#include "cmd/cluster.h"
#include "sys/config/effect.h"

/* Why a setting has no effect on a host; "" = it has. */
static void explain_host(const json_t *reply, const char *name, char why[FORMAT_MAX])
{
	const json_t *own = json_object_get(json_object_get(reply, "overridden"), name);

	why[0] = 0;
	if (!reply)
		snprintf(why, FORMAT_MAX, "its agent does not respond, and applies this later");
	else if (roster_has_text(json_object_get(reply, "ignored"), name))
		snprintf(why, FORMAT_MAX, "its version of xbd is too old");
	else if (*get_text(reply, "error"))
		snprintf(why, FORMAT_MAX, "%s", get_text(reply, "error"));
	else if (own)
		snprintf(why, FORMAT_MAX, "its " CONF_FILE " sets \"%s\"", json_string_value(own));
}

static json_t *describe_setting(const struct site *s, const json_t *replies, const char *name)
{
	json_t *value = json_object_get(json_object_get(s->roster, "settings"), name);
	const struct conf_key *key = conf_find(name);
	json_t *except = json_object();
	char why[FORMAT_MAX];

	FOR_HOSTS (h, s->roster) {
		explain_host(json_object_get(replies, get_text(h, "name")), name, why);
		if (value && *why)
			SET_FIELDS(except, "{s:s}", get_text(h, "name"), why);
	}
	return json_pack("{s:s, s:s?, s:s?, s:o}", "name", name, "value", json_string_value(value),
			 "default", key ? key->def : NULL, "not_on", except);
}

static void print_exceptions(struct cli *c, const json_t *setting)
{
	const char *host;
	json_t *why;

	json_object_foreach(json_object_get(setting, "not_on"), host, why)
	{
		cli_print(c, "%s is not in effect on %s: %s\n", get_text(setting, "name"), host,
			  json_string_value(why));
	}
}

/* Prints the daemons that run with former settings, and returns them. */
static json_t *list_restarts(struct cli *c, const struct site *s, const json_t *replies)
{
	json_t *list = json_array();

	FOR_HOSTS (h, s->roster) {
		const char *host = get_text(h, "name");
		char units[FORMAT_MAX] = "";

		FOR_ITEMS (d, json_object_get(json_object_get(replies, host), "daemons")) {
			if (!*get_text(d, "outdated"))
				continue;
			ADD_ITEM(units, "%s", get_text(d, "unit"));
			PACK_ITEM(list, "{s:s, s:s}", "host", host, "unit", get_text(d, "unit"));
		}
		if (*units)
			cli_print(c, "%s needs a restart of %s\n", host, units);
	}
	if (json_array_size(list))
		cli_print(c, "next: \"xbd cluster upgrade\" restarts them, host by host\n");
	return list;
}

static void note_override(const struct cli *c, const char *name, const char *value)
{
	const struct conf_key *key = conf_find(name);
	struct xbd_conf conf = c->conf;
	const char *cause = key && !conf_set(&conf, name, value, NULL, 0)
				    ? conf_find_override(&conf, key)
				    : NULL;

	if (cause)
		cli_note("%s has no effect on this host while %s", name, cause);
}

static int change_setting(struct cli *c, const char *name, const char *value)
{
	json_auto_t *replies = NULL;
	AUTO(site) s = {0};
	json_t *setting;
	int err = cli_open_site(c, &s) ?: cli_site_result(c, &s, settings_change(&s, name, value));

	if (err)
		return err;
	replies = upgrade_ask_agents(&s);
	setting = describe_setting(&s, replies, name);
	if (value)
		cli_print(c, "the hosts share %s = \"%s\"\n", name, get_text(setting, "value"));
	else
		cli_print(c, "the hosts share no value of %s\n", name);
	if (value)
		note_override(c, name, value);
	print_exceptions(c, setting);
	PACK_INTO(setting, "{s:o}", "restart", list_restarts(c, &s, replies));
	return cli_json(c, setting);
}

int cmd_config_set(struct cli *c)
{
	return change_setting(c, c->line.arg[0], c->line.arg[1]);
}

int cmd_config_unset(struct cli *c)
{
	return change_setting(c, c->line.arg[0], NULL);
}

int cmd_config_list(struct cli *c)
{
	json_auto_t *replies = NULL;
	AUTO(site) s = {0};
	json_t *list, *value;
	struct out *table;
	const char *name;
	int err = cli_open_site(c, &s)
			  ?: cli_site_result(c, &s, site_load_member(&s) ?: site_refresh(&s));

	if (err)
		return err;
	replies = upgrade_ask_agents(&s);
	list = json_array();
	for (const struct shared_setting *k = shared_settings; k->name; k++)
		json_array_append_new(list, describe_setting(&s, replies, k->name));
	json_object_foreach(json_object_get(s.roster, "settings"), name, value)
	{
		if (!shared_find(name)) /* of a later version */
			json_array_append_new(list, describe_setting(&s, replies, name));
	}
	table = OUT_NEW("SETTING", "SHARED", "DEFAULT");
	FOR_ITEMS (k, list)
		OUT_ROW(table, get_text(k, "name"), get_text(k, "value"), get_text(k, "default"));
	cli_table(c, table);
	FOR_ITEMS (k, list)
		print_exceptions(c, k);
	return cli_pack(c, "{s:o, s:o}", "settings", list, "restart",
			list_restarts(c, &s, replies));
}
