/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "sys/config/queues.h"

#define VALUE_MAX (2 * CONF_PATH_MAX)

void settings_path(const struct host *h, const struct server_seat *seat, char *buf, size_t size)
{
	snprintf(buf, size, "%s/%s.conf", h->dir, seat->name);
}

void settings_listen(const struct server_seat *seat, char *buf, size_t size)
{
	bool ipv6 = strchr(seat->address, ':');

	snprintf(buf, size, "%s%s%s:%u", ipv6 ? "[" : "", seat->address, ipv6 ? "]" : "",
		 seat->port);
}

/* The further addresses that go with the seat's own; NULL = none. */
static const char *find_more(const struct conf_node *n, const struct server_seat *seat)
{
	char first[SERVER_ADDRESS_MAX];
	struct sockaddr_storage sa;

	if (!*n->more_listen || text_addr(n->listen, XBD_PORT, &sa, NULL, NULL, 0))
		return NULL;
	inventory_address_text((const struct sockaddr *)&sa, first);
	return strcmp(first, seat->address) ? NULL : n->more_listen;
}

/* A new node joins all networks of another node at its address. */
static void inherit_more(const struct host *h, const struct server_seat *seat, struct conf_node *n)
{
	for (size_t i = 0; i < h->known.seats; i++) {
		struct xbd_conf other = *h->conf;

		if (conf_load_node(h->config, h->known.seat[i].name, &other, NULL, 0) ||
		    !find_more(&other.node, seat))
			continue;
		memcpy(n->listen, other.node.listen, sizeof(n->listen));
		memcpy(n->more_listen, other.node.more_listen, sizeof(n->more_listen));
		return;
	}
}

/* What the plan says goes over what the file says. */
static int set_planned(const struct host *h, const struct server_seat *seat, struct xbd_conf *c,
		       char *why, size_t why_size)
{
	char listen[SERVER_ADDRESS_MAX + 8], queues[QUEUES_TEXT], cpu[16] = "";
	const char *more = find_more(&h->conf->node, seat) ?: find_more(&c->node, seat) ?: "";
	int err;

	if (h->wished.path && inventory_find_disk(&h->inv, h->wished.path) == seat->disk)
		more = h->wished.more;
	settings_listen(seat, listen, sizeof(listen));
	queues_text(seat->queues, queues, sizeof(queues));
	if (seat->cpu >= 0)
		snprintf(cpu, sizeof(cpu), "%d", seat->cpu);
	err = conf_set(c, "node.name", seat->name, why, why_size);
	/* Another name of the same disk is as good, and at boot the daemon finds it by its UUID. */
	if (!err && !h->restore && inventory_find_disk(&h->inv, c->node.store) != seat->disk)
		err = conf_set(c, "node.store", h->inv.disk[seat->disk].path, why, why_size);
	if (!err)
		err = conf_set(c, "node.listen", ADDRESSES_TEXT(listen, more), why, why_size);
	if (!err)
		err = conf_set(c, "node.queues", queues, why, why_size);
	return err ? err : conf_set(c, "node.cpu", cpu, why, why_size);
}

static bool is_equal(const struct xbd_conf *a, const struct xbd_conf *b, const struct conf_key *k)
{
	char x[VALUE_MAX], y[VALUE_MAX];

	conf_value_text(a, k, x, sizeof(x));
	conf_value_text(b, k, y, sizeof(y));
	return !strcmp(x, y);
}

static void put_setting(FILE *f, const struct xbd_conf *c, const struct conf_key *k)
{
	char value[VALUE_MAX];
	bool bare = k->kind == CONF_BOOL || k->kind == CONF_NUMBER;

	conf_value_text(c, k, value, sizeof(value));
	fprintf(f, "%s%s = %s", *k->group ? "    " : "", k->name, bare ? "" : "\"");
	for (const char *p = value; *p; p++)
		fprintf(f, "%s%c", strchr("\"\\", *p) ? "\\" : "", *p);
	fprintf(f, "%s;\n", bare ? "" : "\"");
}

/* All that differs from the machine's configuration, group by group as the table has them. */
static char *write_text(const struct xbd_conf *machine, const struct xbd_conf *c)
{
	const char *group = "";
	char *text = NULL;
	size_t len, n;
	const struct conf_key *k = conf_keys(&n);
	FILE *f = open_memstream(&text, &len);

	XBD_ASSERT(f);
	fputs("# Written by \"xbd host apply\". These settings override the machine's "
	      "configuration\n# for this store only. You can add more.\n",
	      f);
	for (size_t i = 0; i < n; i++) {
		if (is_equal(machine, c, &k[i]))
			continue;
		if (strcmp(group, k[i].group))
			fprintf(f, "%s%s = {\n", *group ? "};\n" : "", k[i].group);
		group = k[i].group;
		put_setting(f, c, &k[i]);
	}
	fputs(*group ? "};\n" : "", f);
	XBD_ASSERT(!fclose(f));
	return text;
}

int settings_make(const struct host *h, const struct server_seat *seat, char **text, char *why,
		  size_t why_size)
{
	struct xbd_conf is = *h->conf, planned;
	char path[2 * CONF_PATH_MAX];
	bool same;
	size_t n;
	const struct conf_key *k = conf_keys(&n);
	int err = conf_load_node(h->config, seat->name, &is, why, why_size);

	XBD_ASSERT(seat->disk >= 0);
	*text = NULL;
	planned = is;
	settings_path(h, seat, path, sizeof(path));
	same = !access(path, F_OK);
	if (!same)
		inherit_more(h, seat, &planned.node);
	if (!err)
		err = set_planned(h, seat, &planned, why, why_size);
	if (err)
		return err;
	for (size_t i = 0; i < n; i++)
		same &= is_equal(&is, &planned, &k[i]);
	if (!same)
		*text = write_text(h->conf, &planned);
	return 0;
}
