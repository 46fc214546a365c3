/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/hosts.h"

#include <netdb.h>

#include "base/json_text.h"

int cluster_hosts_parse(json_t *roster, struct cluster_hosts *out)
{
	const json_t *records = json_object_get(roster, "hosts");

	out->roster = json_incref(roster);
	out->at = calloc(json_array_size(records) + 1, sizeof(*out->at));
	if (!out->at)
		return -ENOMEM;
	for (out->n = 0; out->n < json_array_size(records); out->n++) {
		const json_t *h = json_array_get(records, out->n);

		out->at[out->n] = (struct cluster_host){
			.name = get_text(h, "name"),
			.address = get_text(h, "address"),
			.rack = get_text(h, "rack"),
			.zone = get_text(h, "zone"),
			.role = get_text(h, "role"),
			.former_name = get_text(h, "former_name"),
			.is_voter = json_is_true(json_object_get(h, "voter")),
			.can_vote = json_is_true(json_object_get(h, "can_vote")),
			.is_leaving = json_is_true(json_object_get(h, "leaving")),
			.record = h,
		};
	}
	return 0;
}

int cluster_hosts_load(struct cluster *cl, struct cluster_hosts *out)
{
	json_auto_t *roster = NULL;
	uint64_t version;
	char *text = NULL;
	int err = meta_is_remote(cl->meta)
			  ? meta_get_optional(cl->meta, ROSTER_KEY, &text, &version)
			  : 0;

	if (err)
		return cluster_result(cl, err);
	roster = text ? json_loads(text, 0, NULL) : NULL;
	free(text);
	return cluster_hosts_parse(roster, out) ? cluster_fail_memory(cl) : 0;
}

void cluster_hosts_free(struct cluster_hosts *all)
{
	free(all->at);
	json_decref(all->roster);
	*all = (struct cluster_hosts){0};
}

const struct cluster_host *hosts_find(const struct cluster_hosts *all, const char *name)
{
	FOR_EACH (h, *all)
		if (*name && (!strcmp(h->name, name) || !strcmp(h->former_name, name)))
			return h;
	return NULL;
}

const struct cluster_host *hosts_find_address(const struct cluster_hosts *all, const char *address)
{
	FOR_EACH (h, *all)
		if (!strcmp(h->address, address))
			return h;
	return NULL;
}

static bool has_address(const json_t *host, const char *address)
{
	char ip[INET6_ADDRSTRLEN];
	struct sockaddr_storage addr;
	socklen_t len;

	return !text_addr(address, 1, &addr, &len, NULL, 0) &&
	       !getnameinfo((struct sockaddr *)&addr, len, ip, sizeof(ip), NULL, 0,
			    NI_NUMERICHOST) &&
	       !strcmp(ip, get_text(host, "address"));
}

/* Until its agent has listed them, a host's nodes are those named HOST-NUMBER. */
static bool lists_node(const json_t *host, const char *name)
{
	const char *own = get_text(host, "name"), *number = strrchr(name, '-');
	const json_t *nodes = json_object_get(host, "nodes");

	for (size_t i = 0; i < json_array_size(nodes); i++)
		if (!strcmp(json_string_value(json_array_get(nodes, i)) ?: "", name))
			return true;
	return !nodes && number && number[1] && !number[1 + strspn(number + 1, "0123456789")] &&
	       strlen(own) == (size_t)(number - name) && !strncmp(own, name, strlen(own));
}

/* A server's nodes may listen on other NICs. */
bool host_has_node(const json_t *host, const char *name, const char *address)
{
	return lists_node(host, name) || has_address(host, address);
}

bool host_keeps_node(const json_t *roster, const json_t *host, const struct meta_node *n)
{
	const json_t *all = json_object_get(roster, "hosts");

	for (size_t i = 0; i < json_array_size(all); i++)
		if (has_address(json_array_get(all, i), n->addr))
			return !strcmp(get_text(json_array_get(all, i), "name"),
				       get_text(host, "name"));
	return host_has_node(host, n->name, n->addr);
}

/* The address comes first: a disk that has moved is still listed by its former host. */
const struct cluster_host *hosts_find_node(const struct cluster_hosts *all,
					   const struct meta_node *n)
{
	FOR_EACH (h, *all)
		if (has_address(h->record, n->addr))
			return h;
	FOR_EACH (h, *all)
		if (lists_node(h->record, n->name))
			return h;
	return NULL;
}
