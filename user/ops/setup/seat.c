/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/setup/seat.h"

#include "ops/host/settings.h"
#include "ops/unit.h"
#include "sys/config/addresses.h"

/* Other stores keep an address that is away, but without its card there can be no flow rule. */
static void note_away(struct cluster *cl, const struct server_plan *p)
{
	char listen[SERVER_ADDRESS_MAX + 8];

	for (size_t i = 0; i < p->seats; i++) {
		settings_listen(&p->seat[i], listen, sizeof(listen));
		if (p->seat[i].queues && addresses_find_absent(listen, (char[XBD_ADDR_TEXT]){0}))
			cluster_note(
				cl,
				"the address of node %s is not configured on this machine: when "
				"it is, run \"xbd host apply --cards\" to install the flow rules "
				"of its NIC",
				p->seat[i].name);
	}
}

/* Stores keep their addresses. */
static int plan_kept(struct host *h, char why[CONF_WHY_MAX])
{
	for (size_t i = 0; i < h->known.seats; i++)
		inventory_add_address(&h->inv, h->known.seat[i].address);
	h->keep = true;
	return host_plan(h, why, CONF_WHY_MAX);
}

static int plan_free_names(const struct registry *r, struct host *h, char why[CONF_WHY_MAX])
{
	int res;

	do
		res = plan_kept(h, why) ?: registry_avoid_name(r, h, why);
	while (res > 0);
	return res;
}

static int fail_plan(const struct setup *u, const char *why)
{
	return cluster_fail(u->cl, -EIO, "%s", why);
}

static int apply(const struct setup *u, struct host *h)
{
	return machine_apply(u, &(struct apply){.host = h, .tell = u->tell, .ctx = u->ctx});
}

/* Without the seats that contradict the metadata. */
static int read_machine(const struct setup *u, const struct registry *r, struct machine *m)
{
	int err = machine_read(u, m);

	if (err || !registry_release_seats(u->cl, r, m->host, unit_run))
		return err;
	machine_free(m);
	return machine_read(u, m);
}

/* A file is a store of this machine once somebody says so; a disk always is. */
static int add_store(const struct setup *u, struct host *h, const struct join_request *r)
{
	const char *addresses = r->listen, *path = r->store.path;
	char first[XBD_ADDR_TEXT];
	const struct known_wish wish = {.name = r->replaces ?: r->name,
					.listen = addresses ? first : NULL,
					.replace = r->replaces};
	char why[CONF_WHY_MAX];

	if (inventory_find_disk(&h->inv, path) < 0 && inventory_add_file(&h->inv, path) < 0)
		return cluster_fail(u->cl, -EIO, "%s cannot be read as a store", path);
	if (addresses && addresses_split(addresses, first, h->wished.more, why, sizeof(why)))
		return cluster_fail(u->cl, -ERR_USAGE, "--listen: %s", why);
	h->wished.path = addresses ? path : NULL;
	if (registry_name_stores(r->registry, h, wish.listen ?: u->conf->node.listen, why) < 0)
		return fail_plan(u, why);
	if ((wish.name || wish.listen) &&
	    known_wish_store(&h->known, &h->inv, path, &wish, why, sizeof(why)))
		return fail_plan(u, why);
	return plan_free_names(r->registry, h, why) ? fail_plan(u, why) : 0;
}

static const struct server_seat *find_seat(const struct host *h, const char *path)
{
	int disk = inventory_find_disk(&h->inv, path);

	for (size_t i = 0; i < h->plan.seats; i++)
		if (disk >= 0 && h->plan.seat[i].disk == disk)
			return &h->plan.seat[i];
	return NULL;
}

static bool is_name_taken(const struct host *h, const struct join_request *r)
{
	int own = inventory_find_disk(&h->inv, r->store.path);

	for (const struct server_seat *s = h->known.seat; s < h->known.seat + h->known.seats; s++)
		for (size_t i = 0; i < h->inv.disks && !strcmp(s->name, r->name); i++)
			if ((int)i != own && h->inv.disk[i].kind == SERVER_STORE &&
			    uuid_equal(&h->inv.disk[i].store, &s->store))
				return true;
	return false;
}

int seat_check(const struct setup *u, const struct join_request *r)
{
	AUTO(machine) m = {0};
	int err = machine_read(u, &m);

	if (err || !r->name || !is_name_taken(m.host, r))
		return err;
	return cluster_fail(u->cl, -EIO,
			    "another store on this machine is node %s; choose another name",
			    r->name);
}

static void describe_seat(const struct setup *u, const struct server_seat *seat,
			  const struct known *before, struct host_seat *out)
{
	struct xbd_conf conf = *u->conf;

	*out = (struct host_seat){.store = seat->store};
	memcpy(out->name, seat->name, sizeof(seat->name));
	settings_listen(seat, out->listen, sizeof(out->listen));
	if (!conf_load_node(u->config, seat->name, &conf, NULL, 0))
		memcpy(out->more, conf.node.more_listen, sizeof(out->more));
	for (size_t i = 0; i < before->seats; i++)
		out->inherited |= !strcmp(before->seat[i].name, seat->name) &&
				  !uuid_equal(&before->seat[i].store, &seat->store);
}

int seat_store(const struct setup *u, const struct join_request *r, struct host_seat *out)
{
	struct apply a = {.tell = u->tell, .ctx = u->ctx};
	const struct server_seat *seat;
	AUTO(machine) m = {0};
	struct known before;
	int err = read_machine(u, r->registry, &m);

	if (err)
		return err;
	a.host = m.host;
	before = m.host->known;
	err = add_store(u, m.host, r) ?: machine_apply(u, &a);
	if (err)
		return err;
	seat = find_seat(m.host, r->store.path);
	if (!seat)
		return cluster_fail(u->cl, -EIO, "%s is a clone of another store on this machine",
				    r->store.path);
	describe_seat(u, seat, &before, out);
	a.changed[seat - m.host->plan.seat] = false; /* the caller restarts it */
	machine_note_restarts(u, &m, &a);
	note_away(u->cl, &m.host->plan);
	return 0;
}

/* All at once: a plan names every disk that has a store. */
int seat_registered(const struct setup *u, const struct registry *r, const char *const *files,
		    size_t n)
{
	AUTO(machine) m = {0};
	char why[CONF_WHY_MAX];
	int err = read_machine(u, r, &m), named;

	if (err)
		return err;
	for (size_t i = 0; i < n; i++)
		if (inventory_find_disk(&m.host->inv, files[i]) < 0)
			(void)inventory_add_file(&m.host->inv, files[i]);
	named = registry_name_stores(r, m.host, u->conf->node.listen, why);
	if (!named)
		return 0;
	return named < 0 || plan_free_names(r, m.host, why) ? fail_plan(u, why) : apply(u, m.host);
}

/* All at once, too. */
int seat_parts(const struct setup *u, const struct divided *parts, const char *prefix)
{
	char why[CONF_WHY_MAX], name[2 * XBD_NAME_MAX];
	AUTO(machine) m = {0};
	int err = machine_read(u, &m);
	struct host *h = m.host;
	bool has_any = false;

	for (unsigned i = 0; !err && i < parts->n; i++) {
		int disk = inventory_find_disk(&h->inv, parts->path[i]);

		if (disk < 0 || h->inv.disk[disk].kind != SERVER_STORE ||
		    known_has_seat(&h->known, &h->inv.disk[disk].store))
			continue;
		snprintf(name, sizeof(name), SEAT_PART_NAME, prefix, i + 1);
		if (known_wish_store(&h->known, &h->inv, parts->path[i], &(struct known_wish){name},
				     why, sizeof(why)))
			return fail_plan(u, why);
		has_any = true;
	}
	if (err || !has_any)
		return err;
	return plan_kept(h, why) ? fail_plan(u, why) : apply(u, h);
}
