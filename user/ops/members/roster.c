/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/roster.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/guard.h"

bool roster_is_address(const char *text)
{
	int family = strchr(text, ':') ? AF_INET6 : AF_INET;
	char again[INET6_ADDRSTRLEN];
	struct in6_addr addr;

	return inet_pton(family, text, &addr) == 1 &&
	       inet_ntop(family, &addr, again, sizeof(again)) && !strcmp(again, text);
}

static bool is_name(const char *text)
{
	return !text_name(text, "name", NULL, 0);
}

static bool has_valid_place(const json_t *host)
{
	static const char *const names[] = {"rack", "zone", "former_name"};
	const char *old;
	json_t *new;

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		if (*get_text(host, names[i]) && !is_name(get_text(host, names[i])))
			return false;
	json_object_foreach(json_object_get(host, "moves"), old, new)
	{
		if (!roster_is_address(old) || !roster_is_address(json_string_value(new) ?: ""))
			return false;
	}
	return true;
}

bool roster_is_valid(const json_t *roster)
{
	size_t n = json_array_size(json_object_get(roster, "hosts"));
	struct xbd_uuid uuid;

	if (get_number(roster, "format") != ROSTER_FORMAT || !n || n > ROSTER_HOSTS_MAX ||
	    xbd_uuid_parse(get_text(roster, "uuid"), &uuid) || !*get_text(roster, "ca") ||
	    get_number(roster, "phase") < PHASE_IDLE || get_number(roster, "phase") > PHASE_RETIRE)
		return false;
	FOR_HOSTS (h, roster)
		if (!is_name(get_text(h, "name")) || !roster_is_address(get_text(h, "address")) ||
		    !*get_text(h, "key") || (host_has_seat(h) && !is_name(get_text(h, "seat"))) ||
		    !has_valid_place(h))
			return false;
	return json_is_array(json_object_get(roster, "tokens")) &&
	       json_is_array(json_object_get(roster, "standbys")) &&
	       json_is_array(json_object_get(roster, "shut_out"));
}

json_t *roster_find(const json_t *roster, const char *field, const char *value)
{
	FOR_HOSTS (h, roster)
		if (*value && !strcmp(get_text(h, field), value))
			return h;
	return NULL;
}

bool roster_has_text(const json_t *array, const char *text)
{
	FOR_ITEMS (item, array)
		if (!strcmp(json_string_value(item) ?: "", text))
			return true;
	return false;
}

void host_clear_seat(json_t *host)
{
	json_object_del(host, "seat");
	json_object_del(host, "etcd");
	json_object_del(host, "voter");
}

void host_add_move(json_t *host, const char *old, const char *new)
{
	json_t *moves = json_object_get(host, "moves"), *to;
	const char *from;

	if (!strcmp(old, new))
		return;
	if (!moves && json_object_set_new(host, "moves", moves = json_object()))
		return;
	json_object_foreach(moves, from, to)
	{
		if (!strcmp(json_string_value(to), old))
			json_string_set(to, new);
	}
	json_object_set_new(moves, old, json_string(new));
	json_object_del(moves, new);
}

void host_set_address(json_t *host, const char *address)
{
	if (*get_text(host, "address"))
		host_add_move(host, get_text(host, "address"), address);
	SET_FIELDS(host, "{s:s}", "address", address);
}

void roster_shut_out(json_t *roster, const char *name)
{
	const json_t *host = roster_find(roster, "name", name);
	json_t *hosts = json_object_get(roster, "hosts"),
	       *former = json_object_get(roster, "shut_out");

	if (json_array_size(former) >= ROSTER_HOSTS_MAX)
		json_array_remove(former, 0);
	json_array_append_new(former, json_pack("{s:s, s:s}", "name", name, "address",
						get_text(host, "address")));
	SET_FIELDS(roster, "{s:b}", "rotate", true);
	for (size_t i = json_array_size(hosts); i--;)
		if (json_array_get(hosts, i) == host)
			json_array_remove(hosts, i);
}

const char *host_url(const json_t *host, unsigned port, char url[HOST_URL_MAX])
{
	const char *address = get_text(host, "address");

	snprintf(url, HOST_URL_MAX, strchr(address, ':') ? "https://[%s]:%u" : "https://%s:%u",
		 address, port);
	return url;
}

/*
 * A learner serves no clients, and after a recovery its host may still run a member of the old
 * cluster. The seat of an unfinished init has no key "voter" yet.
 */
static void add_endpoint(char out[CONF_PATH_MAX], const json_t *host)
{
	const char *url = HOST_URL(host, PORT_CLIENT);
	size_t len = strlen(out);

	if (GUARD(CLIENTS_SKIP_LEARNERS, json_is_false(json_object_get(host, "voter"))))
		return;
	if (host_has_seat(host) && len + strlen(url) + 2 <= CONF_PATH_MAX)
		snprintf(out + len, CONF_PATH_MAX - len, "%s%s", out[len - 1] == ':' ? "" : ",",
			 url);
}

void roster_location(const json_t *roster, const json_t *self, char out[CONF_PATH_MAX])
{
	snprintf(out, CONF_PATH_MAX, "etcd:");
	add_endpoint(out, self);
	FOR_HOSTS (h, roster)
		if (h != self)
			add_endpoint(out, h);
}
