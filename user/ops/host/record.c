/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/record.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/config/text.h"
#include "sys/config/uuid.h"
#include "ops/host/nic_record.h"
#include "ops/host/tree.h"
#include "sys/io/file.h"

json_t *record_part(json_t *record, const char *name)
{
	json_t *part = json_object_get(record, name);

	if (json_is_object(part))
		return part;
	part = json_object();
	json_object_set_new(record, name, part);
	return part;
}

json_t *record_load(const char *dir, char *why, size_t why_size)
{
	char path[PATH_MAX], boot[64];
	json_error_t error;
	json_t *record;

	snprintf(path, sizeof(path), "%s/" RECORD_FILE, dir);
	if (access(path, F_OK) && (errno == ENOENT || errno == ENOTDIR)) {
		record = json_object();
	} else {
		record = json_load_file(path, 0, &error);
		if (!json_is_object(record)) {
			text_why(why, why_size, 0,
				 "cannot read %s: %s; earlier changes cannot be undone without it; "
				 "remove it to start over",
				 path, error.text);
			json_decref(record);
			return NULL;
		}
	}
	tree_line(boot, sizeof(boot), "/proc/sys/kernel/random/boot_id");
	if (strcmp(boot, json_string_value(json_object_get(record, "boot"))
				 ? json_string_value(json_object_get(record, "boot"))
				 : ""))
		json_object_del(record, "cards");
	json_object_set_new(record, "boot", json_string(boot));
	return record;
}

int record_check_dir(const char *dir, char *why, size_t why_size)
{
	char path[PATH_MAX];
	int err;

	snprintf(path, sizeof(path), "%s/", dir);
	err = access(path, W_OK) ? -errno : 0;
	if (err == -ENOENT)
		err = access(dirname(path), W_OK) ? -errno : 0;
	if (!err || err == -ENOENT || err == -EACCES)
		return 0;
	return file_fail(why, why_size, err, "write to", dir);
}

int record_save(const char *dir, const json_t *record)
{
	char path[PATH_MAX], *json = json_dumps(record, JSON_INDENT(1) | JSON_SORT_KEYS), *text;
	int err;

	if (!json || asprintf(&text, "%s\n", json) < 0) {
		free(json);
		return -ENOMEM;
	}
	snprintf(path, sizeof(path), "%s/" RECORD_FILE, dir);
	err = file_replace(path, text);
	free(text);
	free(json);
	return err;
}

int record_remove(const char *dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" RECORD_FILE, dir);
	return unlink(path) && errno != ENOENT ? -errno : 0;
}

/* ---- cards ----------------------------------------------------------------------------------- */

static uint32_t get_number(const json_t *o, const char *name)
{
	return (uint32_t)json_integer_value(json_object_get(o, name));
}

static json_t *rule_json(const struct steering_rule *r)
{
	return json_pack("{s:I,s:I,s:b,s:I}", "location", (json_int_t)r->location, "port",
			 (json_int_t)r->port, "ipv6", r->ipv6, "queue", (json_int_t)r->queue);
}

static json_t *numbers_json(const uint32_t *number, uint32_t n)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(list, json_integer(number[i]));
	return list;
}

void record_put_card(json_t *record, const struct steer_before *b)
{
	json_t *rules = json_array(), *ports = json_array();

	for (uint32_t i = 0; i < b->was.rules; i++)
		json_array_append_new(rules, rule_json(&b->was.rule[i]));
	for (uint32_t i = 0; i < b->ports; i++)
		json_array_append_new(ports, json_integer(b->port[i]));
	json_object_set_new(record_part(record, "cards"), b->card,
			    json_pack("{s:I,s:b,s:o,s:o,s:o}", "index", (json_int_t)b->index,
				      "rules_on", b->was.rules_on, "rules", rules, "table",
				      numbers_json(b->was.table, b->was.table_len), "ports",
				      ports));
}

static void get_rules(const json_t *list, struct steering *out)
{
	const json_t *r;
	size_t i;

	json_array_foreach(list, i, r)
	{
		if (i == STEERING_RULES_MAX)
			break;
		out->rule[out->rules++] = (struct steering_rule){
			.location = get_number(r, "location"),
			.port = (uint16_t)get_number(r, "port"),
			.ipv6 = json_is_true(json_object_get(r, "ipv6")),
			.queue = get_number(r, "queue"),
		};
	}
}

bool record_get_card(const json_t *record, const char *card, struct steer_before *out)
{
	const json_t *o = json_object_get(json_object_get(record, "cards"), card), *v;
	size_t i;

	if (!o || get_number(o, "index") != if_nametoindex(card))
		return false;
	memset(out, 0, sizeof(*out));
	snprintf(out->card, sizeof(out->card), "%s", card);
	out->index = get_number(o, "index");
	out->was.rules_on = json_is_true(json_object_get(o, "rules_on"));
	get_rules(json_object_get(o, "rules"), &out->was);
	json_array_foreach(json_object_get(o, "table"), i, v)
	{
		if (i < STEERING_TABLE_MAX)
			out->was.table[out->was.table_len++] = (uint32_t)json_integer_value(v);
	}
	json_array_foreach(json_object_get(o, "ports"), i, v)
	{
		if (i < SERVER_SEATS_MAX)
			out->port[out->ports++] = (uint16_t)json_integer_value(v);
	}
	return true;
}

/* ---- stores ---------------------------------------------------------------------------------- */

static const char *get_text(const json_t *o, const char *name)
{
	return json_string_value(json_object_get(o, name)) ?: "";
}

size_t record_list_nodes(const json_t *record, const char *dir, struct server_seat *out)
{
	const char *name;
	size_t n = 0;
	json_t *o;

	json_object_foreach(json_object_get(record, "stores"), name, o)
	{
		struct server_seat seat = {0};

		if (n == SERVER_SEATS_MAX || xbd_uuid_parse(get_text(o, "store"), &seat.store) ||
		    uuid_zero(&seat.store) || !tree_exists("%s/%s.conf", dir, name))
			continue;
		snprintf(seat.name, sizeof(seat.name), "%s", name);
		snprintf(seat.place, sizeof(seat.place), "%s", get_text(o, "place"));
		out[n++] = seat;
	}
	return n;
}

/* ---- refusals -------------------------------------------------------------------------------- */

struct circumstances {
	struct nic_identity id;
	char nic[160];
};

static struct circumstances read_circumstances(const char *card, uint32_t stores)
{
	struct link_info link = {0};
	struct circumstances c;
	const uint8_t *m = link.mac;

	(void)link_read(if_nametoindex(card), &link);
	c.id = nic_read_identity(card, link.mtu);
	snprintf(c.nic, sizeof(c.nic),
		 "%02x%02x%02x%02x%02x%02x, %s, firmware %s, %u queues, stores %08x", m[0], m[1],
		 m[2], m[3], m[4], m[5], c.id.driver, c.id.firmware, c.id.queues, stores);
	return c;
}

struct record_refusal record_get_refusal(const json_t *record, const char *card, uint32_t stores)
{
	const json_t *o = json_object_get(json_object_get(record, "refused"), card);
	struct record_refusal r = {0};
	struct circumstances now;

	if (!o)
		return r;
	now = read_circumstances(card, stores);
	/* Older versions wrote only `kernel` and `why`. */
	if (strcmp(get_text(o, "kernel"), now.id.kernel) != 0 ||
	    (*get_text(o, "nic") && strcmp(get_text(o, "nic"), now.nic) != 0))
		return r;
	snprintf(r.why, sizeof(r.why), "%s", get_text(o, "why"));
	r.steps = get_number(o, "steps") | (*r.why ? STEER_BIT(STEER_ADD) : 0);
	return r;
}

void record_put_refusal(json_t *record, const char *card, uint32_t stores,
			const struct record_refusal *r)
{
	struct circumstances now = read_circumstances(card, stores);

	json_object_set_new(record_part(record, "refused"), card,
			    json_pack("{s:I,s:s,s:s,s:s*}", "steps", (json_int_t)r->steps, "kernel",
				      now.id.kernel, "nic", now.nic, "why",
				      *r->why ? r->why : NULL));
}
