/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/settings.h"

#include <unistd.h>

#include "sys/io/clock.h"

/* The values in effect, and when they changed. Like the daemons, it does not outlive a boot. */
#define SETTINGS_SEEN ROOT_RUN_DIR "/settings.json"

struct change {
	const char *name, *value;
};

static int edit_setting(struct site *s, json_t *roster, void *change)
{
	const struct change *c = change;
	json_t *all = json_object_get(roster, "settings");

	if (!c->value && !json_object_get(all, c->name) && !shared_find(c->name))
		return site_fail(s, -XBD_ENOTFOUND,
				 "%s is no shared setting: see \"xbd config list\"", c->name);
	if (!c->value)
		return !json_object_del(all, c->name);
	if (!json_is_object(all))
		json_object_set_new(roster, "settings", all = json_object());
	SET_FIELDS(all, "{s:s}", c->name, c->value);
	return !json_equal(roster, s->roster);
}

int settings_change(struct site *s, const char *name, const char *value)
{
	char canonical[SHARED_VALUE_MAX];
	struct change c = {name, value ? canonical : NULL};
	int err =
		value ? shared_check_new(name, value, canonical, s->cl.why, sizeof(s->cl.why)) : 0;

	return err ?: site_load_member(s) ?: site_edit(s, edit_setting, &c);
}

/* What a daemon that starts now would get, by name. NULL = the host's file has a mistake. */
static json_t *read_values(void)
{
	char value[SHARED_VALUE_MAX];
	struct xbd_conf conf;
	json_t *values;

	conf_defaults(&conf);
	if (conf_load(NULL, &conf, NULL, 0))
		return NULL;
	values = json_object();
	for (const struct shared_setting *k = shared_settings; k->name; k++) {
		conf_value_text(&conf, conf_find(k->name), value, sizeof(value));
		SET_FIELDS(values, "{s:s}", k->name, value);
	}
	return values;
}

static json_t *read_seen(const char *part)
{
	AUTO_TEXT *text = foreign_read(SETTINGS_SEEN, SITE_FILE_MAX);
	json_auto_t *seen = text ? json_loads(text, 0, NULL) : NULL;

	return json_incref(json_object_get(seen, part));
}

json_t *settings_read_changes(void)
{
	return read_seen("changes");
}

static int note_changes(struct site *s)
{
	json_auto_t *before = read_seen("values"), *now = read_values();
	json_auto_t *changes = settings_read_changes() ?: json_object(), *seen = NULL;
	AUTO_TEXT *text = NULL;

	if (!now)
		return 0;
	for (const struct shared_setting *k = shared_settings; k->name; k++) {
		const json_t *old = json_object_get(before, k->name);

		if (!old || json_equal(old, json_object_get(now, k->name)))
			continue;
		for (int kind = 0; kind < DAEMON_END; kind++)
			if (k->readers >> kind & 1)
				SET_FIELDS(changes, "{s:I}", daemon_words[kind],
					   (json_int_t)clock_now_ms());
	}
	seen = json_pack("{s:O, s:O}", "values", now, "changes", changes);
	text = json_dumps(seen, JSON_COMPACT);
	return site_write(s, SETTINGS_SEEN, text, SITE_PUBLIC);
}

/* The values are noted before, too: after a boot, nothing else tells what the daemons have read. */
int settings_apply(struct site *s)
{
	AUTO_TEXT *text = shared_format(s->roster);

	return note_changes(s) ?: site_write(s, CONF_SHARED_FILE, text, SITE_PUBLIC)
	 ?: note_changes(s);
}

static int describe_effect(struct site *s, json_t *reply)
{
	json_auto_t *values = read_values(), *overridden = json_object(), *ignored = json_array();
	char canonical[SHARED_VALUE_MAX];
	const char *name;
	json_t *value;

	/* A daemon that is restarted now would not start again. */
	if (!values)
		return site_fail(s, -XBD_ECONFIG,
				 "its configuration is not valid: run \"xbd config check\" there");
	json_object_foreach(json_object_get(s->roster, "settings"), name, value)
	{
		if (shared_check(name, json_string_value(value) ?: "", canonical, NULL, 0))
			json_array_append_new(ignored, json_string(name));
		else if (strcmp(canonical, get_text(values, name)))
			json_object_set(overridden, name, json_object_get(values, name));
	}
	SET_FIELDS(reply, "{s:O, s:O}", "overridden", overridden, "ignored", ignored);
	return 0;
}

int settings_catch_up(struct site *s, json_int_t version, json_t *reply)
{
	int err = get_number(s->roster, "version") < version ? site_refresh(s) : 0;
	int lock = err ?: site_lock(s);

	if (lock < 0)
		return lock;
	err = site_load_member(s) ?: settings_apply(s);
	close(lock);
	return err ?: describe_effect(s, reply);
}
