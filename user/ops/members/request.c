/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/guard.h"
#include "base/version.h"

#define TIME_MAX ((json_int_t)1 << 40)

const char *const role_names[ROLE_END] = {"client", "storage", "witness"};
static const char *const op_names[] = {"status", "daemons", "check", "join"};

static int find_word(const char *const *words, int n, const char *word)
{
	while (n-- && strcmp(words[n], word))
		continue;
	return n;
}

static bool parse_label(const json_t *o, const char *field, char out[XBD_NAME_MAX + 1])
{
	const char *text = get_text(o, field);

	snprintf(out, XBD_NAME_MAX + 1, "%s", text);
	return !*text || !text_name(text, field, NULL, 0);
}

static const char *parse_join(const json_t *o, struct request *r)
{
	int role = find_word(role_names, ROLE_END, get_text(o, "role"));
	json_int_t mtu = get_number(o, "mtu"), time = get_number(o, "time");

	if (!*r->name)
		return "it has no host name";
	if (text_hex(get_text(o, "secret"), r->secret, TOKEN_SECRET) != TOKEN_SECRET)
		return "its secret is malformed";
	if (role < 0)
		return "its role is unknown";
	if ((mtu && (mtu < MTU_MIN || mtu > MTU_MAX)) || time < 0 || time > TIME_MAX)
		return "its MTU or time is out of range";
	if (!parse_label(o, "rack", r->rack) || !parse_label(o, "zone", r->zone))
		return "its rack or zone is not valid";
	r->role = (enum role)role;
	r->mtu = (unsigned)mtu;
	r->time = time;
	r->can_vote = get_flag(o, "can_vote");
	r->replace = get_flag(o, "replace");
	r->probe_tcp = get_flag(o, "probe_tcp");
	r->probe_udp = get_flag(o, "probe_udp");
	return NULL;
}

const char *request_parse(const void *data, size_t size, struct request *r)
{
	json_auto_t *o =
		size <= REQUEST_MAX ? json_loadb(data, size, JSON_REJECT_DUPLICATES, NULL) : NULL;
	int op = find_word(op_names, REQUEST_JOIN + 1, get_text(o, "op"));
	const char *name = get_text(o, "name");

	if (!json_is_object(o))
		return size > REQUEST_MAX ? "it is too long" : "it is not a JSON object";
	if (op < 0)
		return "its operation is unknown to this version";
	if (*name && text_name(name, "name", NULL, 0))
		return "its name is not valid";
	*r = (struct request){.op = (enum request_op)op, .version = get_number(o, "version")};
	snprintf(r->name, sizeof(r->name), "%s", name);
	r->restart = get_number(o, "restart");
	r->force = get_flag(o, "force");
	return op < REQUEST_CHECK ? NULL : parse_join(o, r);
}

json_t *request_pack(const struct request *r)
{
	json_t *o = json_pack("{s:s, s:s, s:I}", "op", op_names[r->op], "name", r->name, "version",
			      (json_int_t)r->version);
	char secret[2 * TOKEN_SECRET + 1];

	if (r->op == REQUEST_DAEMONS)
		SET_FIELDS(o, "{s:I, s:b}", "restart", (json_int_t)r->restart, "force", r->force);
	if (r->op < REQUEST_CHECK)
		return o;
	text_hex_format(r->secret, TOKEN_SECRET, secret);
	SET_FIELDS(o, "{s:s, s:s, s:b, s:b, s:I, s:i, s:b, s:b}", "secret", secret, "role",
		   role_names[r->role], "can_vote", r->can_vote, "replace", r->replace, "time",
		   (json_int_t)r->time, "mtu", (int)r->mtu, "probe_tcp", r->probe_tcp, "probe_udp",
		   r->probe_udp);
	SET_FIELDS(o, "{s:s, s:s*, s:s*}", "xbd", XBD_VERSION_TEXT, "rack",
		   *r->rack ? r->rack : NULL, "zone", *r->zone ? r->zone : NULL);
	return o;
}

static int check_host(const struct request *r, const struct applicant *a, char *why, size_t size)
{
	long long skew = r->time - a->now;

	if (llabs(skew) > CLOCK_SKEW_S)
		return text_why(why, size, -EINVAL,
				"this host's clock is %lld s %s the cluster's: synchronize the "
				"clocks, for example with systemd-timesyncd",
				llabs(skew), skew > 0 ? "ahead of" : "behind");
	if (r->mtu && r->mtu != a->mtu)
		return text_why(why, size, -EINVAL,
				"the MTU is %u here and %u on the inviting host: make them equal, "
				"or add --any-mtu if a router lies between the hosts",
				r->mtu, a->mtu);
	return 0;
}

static int check_names(const json_t *roster, const struct request *r, const struct applicant *a,
		       char *why, size_t size)
{
	const json_t *known = roster_find(roster, "key", a->key);
	const json_t *named = roster_find(roster, "name", r->name);
	const json_t *there = roster_find(roster, "address", a->address);
	const char *role = get_text(known, "role");

	if (GUARD(HOST_KEEPS_NAME, known && known != named))
		return text_why(
			why, size, -XBD_EEXISTS,
			"this host has the identity of host %s: see \"xbd cluster set\" for a new "
			"name; on a cloned machine, delete " CONF_CLUSTER_DIR,
			get_text(known, "name"));
	if (GUARD(HOST_ADDRESS_FREE, there && there != named))
		return text_why(why, size, -XBD_EEXISTS,
				"%s is the address of host %s: use that name, or run \"xbd cluster "
				"remove %s\" first",
				a->address, get_text(there, "name"), get_text(there, "name"));
	if (!named && roster_find(roster, "former_name", r->name))
		return text_why(why, size, -EAGAIN,
				"%s is the former name of host %s, and still in use: retry later",
				r->name,
				get_text(roster_find(roster, "former_name", r->name), "name"));
	if (get_flag(named, "leaving"))
		return text_why(why, size, -EAGAIN,
				"host %s is being removed: join again when that is finished",
				r->name);
	if (named && named != there && GUARD(NAMESAKE_IS_GONE, a->namesake_responds))
		return text_why(why, size, -XBD_EEXISTS,
				"a host named %s is running at %s: change this host's name",
				r->name, get_text(named, "address"));
	if (named && named != there && GUARD(HOST_REPLACE_IS_ASKED, !r->replace))
		return text_why(
			why, size, -XBD_EEXISTS,
			"the cluster has a host named %s at %s: change this host's name, or "
			"add --replace if this host takes its place",
			r->name, get_text(named, "address"));
	if (known && r->role != ROLE_CLIENT && strcmp(role, role_names[ROLE_CLIENT]) &&
	    strcmp(role, role_names[r->role]))
		return text_why(why, size, -XBD_EEXISTS,
				"host %s has the role %s: to change that, remove it and join again",
				r->name, role);
	if (!named && json_array_size(json_object_get(roster, "hosts")) == ROSTER_HOSTS_MAX)
		return text_why(why, size, -E2BIG, "a cluster has at most %u hosts",
				ROSTER_HOSTS_MAX);
	return 0;
}

static void forget_removal(json_t *roster, const char *name, const char *address)
{
	json_t *former = json_object_get(roster, "shut_out");

	for (size_t i = json_array_size(former); i--;)
		if (!strcmp(get_text(json_array_get(former, i), "name"), name) ||
		    !strcmp(get_text(json_array_get(former, i), "address"), address))
			json_array_remove(former, i);
}

int request_admit(json_t *roster, const struct request *r, const struct applicant *a, char *why,
		  size_t why_size)
{
	const json_t *known = roster_find(roster, "key", a->key);
	json_t *host = roster_find(roster, "name", r->name);
	bool repeats = known && !strcmp(get_text(known, "address"), a->address);
	int err = repeats ? 0 : token_use(roster, r->secret, a->now, why, why_size);

	/* Only now: a sender without a token learns nothing about the cluster. */
	err = err ?: check_names(roster, r, a, why, why_size) ?: check_host(r, a, why, why_size);
	if (err)
		return err;
	forget_removal(roster, r->name, a->address);
	if (!host) {
		host = json_pack("{s:s}", "name", r->name);
		if (json_array_append_new(json_object_get(roster, "hosts"), host))
			return text_why(why, why_size, -ENOMEM, "out of memory");
	}
	if (!repeats) /* the etcd member of its predecessor is now a stranger, and gets removed */
		host_clear_seat(host);
	if (!repeats || r->role != ROLE_CLIENT)
		SET_FIELDS(host, "{s:s}", "role", role_names[r->role]);
	host_set_address(host, a->address);
	SET_FIELDS(host, "{s:s, s:b, s:s*, s:s*}", "key", a->key, "can_vote", r->can_vote, "rack",
		   *r->rack ? r->rack : NULL, "zone", *r->zone ? r->zone : NULL);
	return 0;
}
