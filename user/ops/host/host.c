/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/host.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/config/text.h"
#include "ops/host/tree.h"

/* The host's name without its domain, as the name of a node may look. */
static void read_name(char *name, size_t size)
{
	if (gethostname(name, size))
		name[0] = 0;
	name[size - 1] = 0;
	name[strcspn(name, ".")] = 0;
	for (char *p = name; *p; p++)
		if (!isalnum((unsigned char)*p) && *p != '-')
			*p = '-';
	if (!isalnum((unsigned char)name[0]))
		snprintf(name, size, "store");
}

static void read_inventory(struct inventory *inv, const char *listen)
{
	read_name(inv->name, sizeof(inv->name));
	inventory_read_disks(inv, "");
	inventory_read_cpus(inv, "");
	inventory_read_cards(inv, "");
	inventory_read_addresses(inv, listen);
}

/*
 * That a driver takes no rule for a UDP port shows only when one is added. When the plan is only
 * restored, the stores keep the queues of their settings. True = the plan has to be made again.
 */
static bool recall_refusals(struct host *h)
{
	for (size_t i = 0; i < h->inv.cards && !h->restore; i++) {
		struct server_card *c = &h->inv.card[i];
		struct record_refusal r = record_get_refusal(
			h->record, c->name, steer_sum_stores(&h->server, &h->plan, i));

		if (!c->steers || !(r.steps & STEER_BIT(STEER_ADD)))
			continue;
		h->refusing |= 1ull << i;
		c->steers = false;
		memcpy(c->why, r.why, sizeof(c->why));
	}
	return h->refusing;
}

/* A refusal holds only for the stores that the NIC had then. */
static void forget_refusals(struct host *h)
{
	for (; h->refusing; h->refusing &= h->refusing - 1) {
		struct server_card *c = &h->inv.card[__builtin_ctzll(h->refusing)];

		c->steers = true;
		c->why[0] = 0;
	}
}

int host_plan(struct host *h, char *why, size_t why_size)
{
	const struct inventory *inv = &h->inv;
	int err;

	forget_refusals(h);
	h->server = (struct server){
		.name = inv->name,
		.disk = inv->disk,
		.card = inv->card,
		.address = inv->address,
		.cpu = inv->cpu,
		.known = h->known.seat,
		.taken = h->known.taken,
		.disks = inv->disks,
		.cards = inv->cards,
		.addresses = inv->addresses,
		.cpus = inv->cpus,
		.knowns = h->known.seats,
		.takens = h->known.takens,
		.keep = h->keep,
		.restore = h->restore,
	};
	err = server_plan(&h->server, &h->plan);
	if (!err && recall_refusals(h))
		err = server_plan(&h->server, &h->plan);
	if (err == -E2BIG)
		return text_why(why, why_size, err,
				"this machine has more than %u stores or %u NICs", SERVER_SEATS_MAX,
				SERVER_CARDS_MAX);
	return err ? text_why(why, why_size, err, "%s", xbd_strerror(err)) : 0;
}

int host_read(struct host *h, const struct xbd_conf *conf, const char *config,
	      const struct reports *daemons, char *why, size_t why_size)
{
	struct known_files files = {.dir = h->dir, .config = config, .conf = conf};
	int err;

	memset(h, 0, sizeof(*h));
	h->conf = conf;
	h->config = config;
	err = conf_node_dir(config, h->dir, sizeof(h->dir));
	if (err)
		return text_why(why, why_size, err,
				"per-store settings are kept next to the configuration file; "
				"specify that file with --config");
	h->record = record_load(h->dir, why, why_size);
	if (!h->record)
		return -XBD_ECONFIG;
	read_inventory(&h->inv, conf->node.listen);
	files.record = h->record;
	err = known_read_files(&h->known, &h->inv, &files, why, why_size);
	if (err)
		return err;
	for (size_t i = 0; i < h->known.seats; i++)
		inventory_add_address(&h->inv, h->known.seat[i].address);
	known_add_settings(&h->known, &h->inv, conf);
	known_add_daemons(&h->known, &h->inv, daemons);
	return host_plan(h, why, why_size);
}

bool host_is_applied(const char *config)
{
	char dir[CONF_PATH_MAX];

	return !conf_node_dir(config, dir, sizeof(dir)) && tree_exists("%s/" RECORD_FILE, dir);
}

void host_free(struct host *h)
{
	json_decref(h->record);
	inventory_free(&h->inv);
}
