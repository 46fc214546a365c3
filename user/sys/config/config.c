/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/error.h"
#include "sys/config/nets.h"
#include "sys/config/queues.h"

#define FIELD(f) offsetof(struct xbd_conf, f), sizeof(((struct xbd_conf *)0)->f)
static const struct conf_key keys[] = {
#define X(group, name, field, kind, def, min, max, choices, text)                                  \
	{group, name, def, choices, text, CONF_##kind, min, max, FIELD(field)},
	CONF_KEYS(X)
#undef X
};
#define NKEYS (sizeof(keys) / sizeof(keys[0]))

const struct conf_key *conf_keys(size_t *count)
{
	*count = NKEYS;
	return keys;
}

const struct conf_key *conf_find(const char *dotted)
{
	for (size_t i = 0; i < NKEYS; i++) {
		size_t len = strlen(keys[i].group);
		const char *name = dotted;

		if (len) {
			if (strncmp(dotted, keys[i].group, len) || dotted[len] != '.')
				continue;
			name = dotted + len + 1;
		}
		if (!strcmp(name, keys[i].name))
			return &keys[i];
	}
	return NULL;
}

const char *conf_dotted(const struct conf_key *key, char text[CONF_DOTTED_MAX])
{
	snprintf(text, CONF_DOTTED_MAX, "%s%s%s", key->group, *key->group ? "." : "", key->name);
	return text;
}

/* Checks a value of one of the kinds that are stored as text. */
static int check_text(const struct conf_key *k, const char *value, char *why, size_t why_size)
{
	struct sockaddr_storage addr;
	struct nets nets;
	uint64_t cpu;

	if (!*value && k->kind == CONF_PATH && *k->def)
		return text_why(why, why_size, -EINVAL, "must not be empty");
	if (!*value)
		return 0;
	if (k->kind == CONF_PATH && *value != '/')
		return text_why(why, why_size, -EINVAL,
				"\"%s\" is not an absolute path (it must begin with /)", value);
	if (k->kind == CONF_NAME)
		return text_name(value, k->name, why, why_size);
	if (k->kind == CONF_ADDR)
		return text_addr(value, 1, &addr, NULL, why, why_size);
	if (k->kind == CONF_NETS)
		return nets_parse(value, &nets, why, why_size);
	return k->kind == CONF_CPU ? text_number(value, k->min, k->max, &cpu, why, why_size) : 0;
}

static int set_text(char *field, const struct conf_key *k, const char *value, char *why,
		    size_t why_size)
{
	size_t len = strlen(value);

	if (check_text(k, value, why, why_size))
		return -EINVAL;
	if (len >= k->size)
		return text_why(why, why_size, -EINVAL, "longer than %zu characters", k->size - 1);
	memcpy(field, value, len + 1);
	return 0;
}

_Static_assert(offsetof(struct conf_node, more_listen) ==
		       offsetof(struct conf_node, listen) + XBD_ADDR_TEXT,
	       "CONF_ADDRS");

static int set_addresses(char *field, const char *value, char *why, size_t why_size)
{
	if (*value)
		return addresses_split(value, field, field + XBD_ADDR_TEXT, why, why_size);
	field[0] = field[XBD_ADDR_TEXT] = 0;
	return 0;
}

static int set_choice(uint32_t *field, const struct conf_key *k, const char *value, char *why,
		      size_t why_size)
{
	const char *p = k->choices;

	for (uint32_t i = 0; *p; i++) {
		size_t len = strcspn(p, "|");

		if (strlen(value) == len && !strncasecmp(p, value, len)) {
			*field = i;
			return 0;
		}
		p += len + (p[len] == '|');
	}
	return text_why(why, why_size, -EINVAL, "\"%s\" is not one of %s", value, k->choices);
}

static int set_bool(bool *field, const char *value, char *why, size_t why_size)
{
	static const char *const words[][2] = {{"false", "true"}, {"no", "yes"}, {"off", "on"}};

	for (unsigned i = 0; i < 6; i++) {
		if (strcasecmp(value, words[i / 2][i % 2]))
			continue;
		*field = i % 2;
		return 0;
	}
	return text_why(why, why_size, -EINVAL, "\"%s\" is neither true nor false", value);
}

/* The unit of a time is the end of its key's name. 0 = it is no time. */
static uint64_t find_unit_ms(const struct conf_key *k)
{
	const char *unit = strrchr(k->name, '_') ?: "";

	if (!strcmp(unit, "_hours"))
		return 3600000;
	return !strcmp(unit, "_s") ? 1000 : !strcmp(unit, "_ms");
}

static int set_number(uint32_t *field, const struct conf_key *k, const char *value, char *why,
		      size_t why_size)
{
	uint64_t v;
	uint64_t unit_ms = find_unit_ms(k);
	int err = unit_ms ? text_time(value, unit_ms, k->min, k->max, &v, why, why_size)
			  : text_number(value, k->min, k->max, &v, why, why_size);

	if (!err)
		*field = (uint32_t)v;
	return err;
}

static int set_size(uint64_t *field, const struct conf_key *k, const char *value, char *why,
		    size_t why_size)
{
	char min[24], max[24];
	uint64_t v;
	int err;

	if (!strcmp(k->def, "auto") && !strcasecmp(value, "auto")) {
		*field = CONF_AUTO;
		return 0;
	}
	err = text_size(value, &v, why, why_size);
	if (err)
		return err;
	if (v < k->min || v > k->max) {
		text_size_exact(k->min, min, sizeof(min));
		text_size_exact(k->max, max, sizeof(max));
		return text_why(why, why_size, -EINVAL, "%s is out of range: %s to %s", value, min,
				max);
	}
	*field = v;
	return 0;
}

static int set_uuid(struct xbd_uuid *field, const char *value, char *why, size_t why_size)
{
	if (!*value)
		*field = (struct xbd_uuid){{0}};
	else if (xbd_uuid_parse(value, field))
		return text_why(why, why_size, -EINVAL, "\"%s\" is not a UUID", value);
	return 0;
}

static int set_mode(uint32_t *field, const struct conf_key *k, const char *value, char *why,
		    size_t why_size)
{
	char *end;
	unsigned long v = strtoul(value, &end, 8);

	if (!*value || *end || strspn(value, "01234567") != strlen(value) || v > k->max)
		return text_why(
			why, why_size, -EINVAL,
			"\"%s\" is not a file mode: use three or four octal digits such as 0660",
			value);
	*field = (uint32_t)v;
	return 0;
}

/* On error why has no key in it: the callers know how the user named it. */
static int set_key(struct xbd_conf *c, const struct conf_key *k, const char *value, char *why,
		   size_t why_size)
{
	void *field = (char *)c + k->offset;

	switch (k->kind) {
	case CONF_TEXT:
	case CONF_PATH:
	case CONF_NAME:
	case CONF_ADDR:
	case CONF_NETS:
	case CONF_CPU:
	case CONF_MAIL:
	case CONF_HOSTS:
		return set_text(field, k, value, why, why_size);
	case CONF_ADDRS:
		return set_addresses(field, value, why, why_size);
	case CONF_UUID:
		return set_uuid(field, value, why, why_size);
	case CONF_BOOL:
		return set_bool(field, value, why, why_size);
	case CONF_NUMBER:
		return set_number(field, k, value, why, why_size);
	case CONF_SIZE:
		return set_size(field, k, value, why, why_size);
	case CONF_CHOICE:
		return set_choice(field, k, value, why, why_size);
	case CONF_MODE:
		return set_mode(field, k, value, why, why_size);
	case CONF_QUEUES:
		return queues_parse(value, field, why, why_size);
	}
	return -EINVAL;
}

void conf_defaults(struct xbd_conf *c)
{
	char why[CONF_WHY_MAX];

	memset(c, 0, sizeof(*c));
	for (size_t i = 0; i < NKEYS; i++) {
		int err = set_key(c, &keys[i], keys[i].def, why, sizeof(why));

		XBD_ASSERT(!err);
	}
}

int conf_set(struct xbd_conf *c, const char *dotted, const char *value, char *why, size_t why_size)
{
	const struct conf_key *k = conf_find(dotted);
	char what[CONF_WHY_MAX] = "";

	if (!k)
		return text_why(why, why_size, -XBD_ECONFIG, "%s: no such setting", dotted);
	if (set_key(c, k, value, what, sizeof(what)))
		return text_why(why, why_size, -XBD_ECONFIG, "%s: %s", dotted, what);
	if (!strcmp(k->group, "etcd")) /* reading the file again would undo this */
		c->etcd.source[0] = 0;
	return 0;
}

static void choice_text(const char *choices, uint32_t index, char *buf, size_t size)
{
	while (index--)
		choices += strcspn(choices, "|") + 1;
	snprintf(buf, size, "%.*s", (int)strcspn(choices, "|"), choices);
}

void conf_value_text(const struct xbd_conf *c, const struct conf_key *k, char *buf, size_t size)
{
	const void *field = (const char *)c + k->offset;
	char uuid[XBD_UUID_TEXT] = "";

	switch (k->kind) {
	case CONF_TEXT:
	case CONF_PATH:
	case CONF_NAME:
	case CONF_ADDR:
	case CONF_NETS:
	case CONF_CPU:
	case CONF_MAIL:
	case CONF_HOSTS:
		snprintf(buf, size, "%s", (const char *)field);
		break;
	case CONF_ADDRS:
		snprintf(buf, size, "%s",
			 ADDRESSES_TEXT(field, (const char *)field + XBD_ADDR_TEXT));
		break;
	case CONF_UUID:
		if (!uuid_zero(field))
			xbd_uuid_text(field, uuid);
		snprintf(buf, size, "%s", uuid);
		break;
	case CONF_BOOL:
		snprintf(buf, size, "%s", *(const bool *)field ? "true" : "false");
		break;
	case CONF_NUMBER:
		snprintf(buf, size, "%" PRIu32, *(const uint32_t *)field);
		break;
	case CONF_SIZE:
		if (*(const uint64_t *)field == CONF_AUTO)
			snprintf(buf, size, "auto");
		else
			text_size_exact(*(const uint64_t *)field, buf, size);
		break;
	case CONF_MODE:
		snprintf(buf, size, "%04" PRIo32, *(const uint32_t *)field);
		break;
	case CONF_QUEUES:
		queues_text(*(const uint64_t *)field, buf, size);
		break;
	case CONF_CHOICE:
		choice_text(k->choices, *(const uint32_t *)field, buf, size);
		break;
	}
}
