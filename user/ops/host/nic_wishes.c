/* SPDX-License-Identifier: BSD-2-Clause */
/* Finds the ports on which the configured nodes would use XDP. */
#include <string.h>

#include "ops/host/nics.h"
#include "ops/host/tree.h"
#include "sys/config/paths.h"
#include "sys/net/af_xdp/ports.h"
#include "sys/net/attach/programs.h"
#include "sys/net/peer/address.h"

unsigned nic_wishes_add(struct nic_wishes *w, const struct iface *port)
{
	unsigned i = 0;

	while (i < w->n && w->at[i].iface.index != port->index)
		i++;
	if (i == w->n && w->n < NICS_MAX)
		w->at[w->n++].iface = *port;
	return i;
}

static void add_ports(struct nic_wishes *w, const struct iface *top, const struct conf_node *node,
		      bool is_in_use)
{
	bool takes_any = node->prefer_xdp || node->transport == NET_XDP;
	struct ports below;
	struct reason why;

	ports_find(&below, top, true);
	for (unsigned k = 0; k < below.n && !below.generic; k++) {
		unsigned i;

		if (!takes_any && port_is_virtual(&below.port[k], &why))
			continue;
		i = nic_wishes_add(w, &below.port[k]);
		if (i == NICS_MAX)
			return;
		w->at[i].native =
			true; /* generic XDP resets nothing, so it can wait for its daemon */
		w->at[i].has_vlan |= below.vlan != 0;
		w->is_in_use[i] |= is_in_use;
	}
}

static void add_node(struct nic_wishes *w, const struct conf_node *node)
{
	struct sockaddr_storage first;
	struct xbd_endpoint at;
	struct addresses all;

	if (node->transport == NET_UDP || node->witness || !node->store[0] ||
	    text_addr(node->listen, XBD_PORT, &first, NULL, NULL, 0))
		return;
	at = address_endpoint(&first);
	addresses_join(&all, &first, node->more_listen);
	for (unsigned a = 0; a < all.n; a++) {
		struct ifaces tops = {0};

		if (!a && node->interface[0])
			(void)ifaces_add(&tops, if_nametoindex(node->interface));
		else
			ifaces_add_by_address(&tops, (const struct sockaddr *)&all.at[a]);
		for (unsigned i = 0; i < tops.n; i++)
			add_ports(w, &tops.at[i], node, endpoint_is_bound(&at, tops.at[i].index));
	}
}

void nics_list_wishes(const struct nics *n, struct nic_wishes *out)
{
	struct tree_names names = {0};
	char dir[CONF_PATH_MAX];

	memset(out, 0, sizeof(*out));
	add_node(out, &n->conf->node);
	if (!conf_node_dir(n->config, dir, sizeof(dir)))
		names = tree_list("%s", dir);
	for (size_t i = 0; i < names.n; i++) {
		char *end = strrchr(names.name[i], '.');
		struct xbd_conf conf = *n->conf;

		if (!end || strcmp(end, ".conf") != 0)
			continue;
		*end = 0;
		if (!conf_load_node(n->config, names.name[i], &conf, NULL, 0))
			add_node(out, &conf.node);
	}
	tree_free(&names);
}
