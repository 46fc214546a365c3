/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/record.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/guard.h"
#include "ops/members/request.h"

#define COPY_NAME(to, from) snprintf(to, sizeof(to), "%s", from)

static bool was_shut_out(const json_t *roster, const char *name)
{
	FOR_ITEMS (h, json_object_get(roster, "shut_out"))
		if (!strcmp(get_text(h, "name"), name))
			return true;
	return false;
}

static const json_t *find_named(const json_t *roster, const char *name)
{
	return roster_find(roster, "name", name) ?: roster_find(roster, "former_name", name);
}

static int rename_host(json_t *roster, json_t *host, const char *name, char *why, size_t why_size)
{
	const json_t *other = find_named(roster, name);
	const char *old = get_text(host, "name");
	json_t *former = json_object_get(roster, "shut_out");

	if (!strcmp(old, name))
		return 0;
	if (GUARD(HOST_NAME_FREE, other && other != host))
		return text_why(why, why_size, -XBD_EEXISTS, "host %s has or just had the name %s",
				get_text(other, "name"), name);
	if (!other && GUARD(ONE_FORMER_NAME, *get_text(host, "former_name")))
		return text_why(why, why_size, -EAGAIN,
				"lists of standbys still have this host's former name %s: start "
				"its agent",
				get_text(host, "former_name"));
	if (get_number(roster, "phase") || get_flag(host, "leaving"))
		return text_why(why, why_size, -EAGAIN,
				"a key rotation or a removal is in progress: retry afterwards");
	for (size_t i = json_array_size(former); i--;)
		if (!strcmp(get_text(json_array_get(former, i), "name"), name))
			json_array_remove(former, i);
	SET_FIELDS(host, "{s:s, s:s}", "former_name", old, "name", name);
	return 0;
}

int record_change(json_t *roster, json_t *host, const struct host_change *change, char *why,
		  size_t why_size)
{
	if (change->rack)
		SET_FIELDS(host, "{s:s}", "rack", change->rack);
	if (change->zone)
		SET_FIELDS(host, "{s:s}", "zone", change->zone);
	return change->name ? rename_host(roster, host, change->name, why, why_size) : 0;
}

int record_move(json_t *roster, json_t *host, const char *address, char *why, size_t why_size)
{
	const json_t *there = roster_find(roster, "address", address);

	if (GUARD(MOVE_ADDRESS_FREE, there && there != host))
		return text_why(why, why_size, -XBD_EEXISTS,
				"%s is the address of host %s: give that host its new address "
				"first, or remove it",
				address, get_text(there, "name"));
	host_set_address(host, address);
	return 0;
}

/* --- nodes --- */

static void unlist_node(json_t *host, const char *name)
{
	json_t *nodes = json_object_get(host, "nodes");

	for (size_t i = json_array_size(nodes); i--;)
		if (!strcmp(json_string_value(json_array_get(nodes, i)) ?: "", name))
			json_array_remove(nodes, i);
}

/* A wish in the roster that the nodes do not have yet goes first. */
static void adopt_label(json_t *host, const char *field, const char *label)
{
	const char *given = get_text(json_object_get(host, "labels"), field);

	if (*label && strcmp(label, given) && !strcmp(get_text(host, field), given))
		json_object_set_new(host, field, json_string(label));
}

/* A disk from another host brings that host's labels. */
static bool is_of_other_host(const json_t *roster, const json_t *host, const struct meta_node *n)
{
	const json_t *named = find_named(roster, n->host);

	return named ? named != host : was_shut_out(roster, n->host);
}

void record_claim_nodes(json_t *roster, json_t *host, const struct meta_node *own, size_t n)
{
	json_t *names = json_array();

	for (const struct meta_node *node = own; node < own + n; node++) {
		json_array_append_new(names, json_string(node->name));
		FOR_HOSTS (h, roster)
			if (h != host)
				unlist_node(h, node->name);
		if (is_of_other_host(roster, host, node))
			continue;
		adopt_label(host, "rack", node->rack);
		adopt_label(host, "zone", node->zone);
	}
	json_object_set_new(host, "nodes", names);
}

/* Any other host label is the operator's, as for VMs that share a server. */
bool record_label_node(const json_t *roster, const json_t *host, struct meta_node *n)
{
	const struct meta_node before = *n;

	if (!*n->host || find_named(roster, n->host) || was_shut_out(roster, n->host))
		COPY_NAME(n->host, get_text(host, "name"));
	COPY_NAME(n->rack, get_text(host, "rack"));
	COPY_NAME(n->zone, get_text(host, "zone"));
	return strcmp(n->host, before.host) || strcmp(n->rack, before.rack) ||
	       strcmp(n->zone, before.zone);
}

void record_note_labels(json_t *host)
{
	if (*get_text(host, "rack") || *get_text(host, "zone"))
		SET_FIELDS(host, "{s:{s:s, s:s}}", "labels", "rack", get_text(host, "rack"), "zone",
			   get_text(host, "zone"));
	else
		json_object_del(host, "labels");
}

/* The length of the address at the start of the text; a port does not belong to it. */
static size_t measure_address(const char *text)
{
	size_t len = strspn(text, "0123456789abcdef:."), before_colon = strcspn(text, ":");

	return before_colon < len && memchr(text, '.', before_colon) ? before_colon : len;
}

char *record_move_addresses(const json_t *host, const char *text)
{
	const json_t *moves = json_object_get(host, "moves");
	bool has_moved = false;
	char *out = NULL;
	size_t size;
	FILE *f = open_memstream(&out, &size);

	for (const char *at = text; f && *at;) {
		const bool is_bracketed = *at == '[';
		const bool starts = at == text || strchr("\", ", at[-1]);
		const size_t len = starts ? measure_address(at + is_bracketed) : 0;
		const char *to =
			len ? json_string_value(json_object_getn(moves, at + is_bracketed, len))
			    : NULL;

		if (!to || (is_bracketed && at[len + 1] != ']')) {
			fputc(*at++, f);
			continue;
		}
		at += is_bracketed ? len + 2 : len;
		fprintf(f, strchr(to, ':') && *at == ':' ? "[%s]" : "%s", to);
		has_moved = true;
	}
	if (f && !fclose(f) && has_moved)
		return out;
	free(out);
	return NULL;
}

/* --- standbys --- */

static void add_standby(struct meta_standbys *list, const char *name)
{
	if (list->n < META_STANDBYS_MAX && meta_standby_find(list, name) < 0) {
		COPY_NAME(list->host[list->n], name);
		list->n++;
	}
}

bool record_follow_standbys(const json_t *roster, const json_t *host, bool has_all,
			    struct meta_standbys *list)
{
	const char *name = get_text(host, "name"), *former = get_text(host, "former_name");
	struct meta_standbys out = {0};
	bool differs;

	for (uint32_t i = 0; i < list->n; i++) {
		const char *listed = list->host[i];

		if (!was_shut_out(roster, listed) || find_named(roster, listed))
			add_standby(&out, strcmp(listed, former) ? listed : name);
	}
	if (has_all && strcmp(get_text(host, "role"), role_names[ROLE_WITNESS]) &&
	    !get_flag(host, "leaving"))
		add_standby(&out, name);
	differs = out.n != list->n;
	for (uint32_t i = 0; i < out.n && !differs; i++)
		differs = strcmp(out.host[i], list->host[i]);
	*list = out;
	return differs;
}
