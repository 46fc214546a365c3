/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/effect.h"

#include <stdio.h>
#include <string.h>

#include "sys/config/lists.h"

_Static_assert(sizeof(((struct conf_notify *)0)->mail_to) == LIST_TEXT, "CONF_MAIL");
_Static_assert(sizeof(((struct conf_metrics *)0)->page_hosts) == LIST_TEXT, "CONF_HOSTS");

int conf_check_value(const struct xbd_conf *c, const struct conf_key *key, char *why,
		     size_t why_size)
{
	const char *text = (const char *)c + key->offset;
	char list[LIST_TEXT];

	if (key->kind == CONF_MAIL)
		return recipients_parse(text, list, why, why_size);
	if (key->kind == CONF_HOSTS)
		return host_names_parse(text, list, why, why_size);
	if (key->kind == CONF_TEXT && *text && !text[strspn(text, " \t\n")])
		return text_why(why, why_size, -EINVAL, "has only blanks: use \"\" for none");
	return 0;
}

int conf_check(const struct xbd_conf *c, char *why, size_t why_size)
{
	char what[CONF_WHY_MAX];
	size_t n;

	if (*c->open_comment)
		return text_why(why, why_size, -XBD_ECONFIG,
				"the comment at %s hides the rest of the file: end it with */",
				c->open_comment);
	for (const struct conf_key *k = conf_keys(&n); n--; k++)
		if (conf_check_value(c, k, what, sizeof(what)))
			return text_why(why, why_size, -XBD_ECONFIG, "%s: %s", CONF_DOTTED(k),
					what);
	if (c->export.lease_every_ms >= c->export.lease_ms)
		return text_why(
			why, why_size, -XBD_ECONFIG,
			"export.lease_every_ms must be less than export.lease_ms, or leases "
			"expire before they are renewed");
	return 0;
}

static bool has_value(const struct xbd_conf *c, const char *dotted, const char *value)
{
	char text[2 * CONF_PATH_MAX];

	conf_value_text(c, conf_find(dotted), text, sizeof(text));
	return value ? !strcmp(text, value) : *text != 0;
}

#define WHILE_IS(other, value) other, value, other " is " value
#define WHILE_SET(other)       other, NULL, other " is set"

static const struct {
	const char *key, *other, *value, *text; /* value NULL = any but "" */
} overrides[] = {
	{"node.interface", WHILE_IS("node.transport", "udp")},
	{"node.prefer_xdp", WHILE_IS("node.transport", "udp")},
	{"node.queues", WHILE_IS("node.transport", "udp")},
	{"node.frames", WHILE_IS("node.transport", "udp")},
	{"node.scrub_hours", WHILE_IS("node.scrub_rate", "0")},
	{"export.volume_key", WHILE_SET("export.volume_key_command")},
	{"export.tls_certificates", WHILE_IS("export.tls", "off")},
	{"export.tls_psk", WHILE_IS("export.tls", "off")},
	{"export.interface", WHILE_IS("export.transport", "udp")},
	{"export.receive", WHILE_IS("export.transport", "udp")},
	{"export.fold", WHILE_IS("export.transport", "udp")},
	{"export.fan_mark", WHILE_IS("export.fan_out", "false")},
	{"export.no_quorum_ms", WHILE_IS("export.on_no_quorum", "suspend")},
	{"notify.mail_to", WHILE_SET("notify.command")},
};

const char *conf_find_override(const struct xbd_conf *c, const struct conf_key *key)
{
	for (size_t i = 0; i < sizeof(overrides) / sizeof(overrides[0]); i++)
		if (conf_find(overrides[i].key) == key &&
		    has_value(c, overrides[i].other, overrides[i].value) &&
		    !has_value(c, overrides[i].key, key->def))
			return overrides[i].text;
	return NULL;
}
