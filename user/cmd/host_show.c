/* SPDX-License-Identifier: BSD-2-Clause */
/* The plan for this machine as tables and as JSON. */
#include "cmd/host.h"
#include "sys/config/queues.h"
#include "ops/host/settings.h"

#define NUMBER_CELL(n) ((n) < 0 ? "" : NUMBER(n)) /* -1 = unknown */

static json_t *queues_json(uint64_t queues)
{
	json_t *list = json_array();

	for (; queues; queues &= queues - 1)
		json_array_append_new(list, json_integer(__builtin_ctzll(queues)));
	return list;
}

static void list_store(const struct host *h, const struct server_seat *s, struct out *table,
		       json_t *list)
{
	const struct server_disk *d = s->disk < 0 ? NULL : &h->inv.disk[s->disk];
	int address = server_find_address(&h->server, s->address), numa = d ? d->numa : -1;
	const char *interface = address < 0 ? "" : h->inv.address[address].interface;
	const char *disk = !d ? "gone" : strcmp(d->device, "file") ? d->device : d->path;
	const char *unbound = h->plan.seats == 1 ? "all" : "any";
	char listen[SERVER_ADDRESS_MAX + 8], queues[QUEUES_TEXT];

	settings_listen(s, listen, sizeof(listen));
	queues_text(s->queues, queues, sizeof(queues));
	OUT_ROW(table, s->name, disk, d ? SIZE_CELL(d->bytes) : "", listen, interface,
		*queues ? queues : unbound, NUMBER_CELL(s->cpu), NUMBER_CELL(numa));
	PACK_ITEM(list, "{s:s,s:s,s:s?,s:s?,s:I,s:s,s:s,s:I,s:o,s:o,s:o}", "name", s->name, "store",
		  UUID_TEXT(&s->store), "disk", d ? d->device : NULL, "path", d ? d->path : NULL,
		  "bytes", (json_int_t)(d ? d->bytes : 0), "listen", listen, "interface", interface,
		  "port", (json_int_t)s->port, "queues", queues_json(s->queues), "cpu",
		  number_json(s->cpu), "numa", number_json(numa));
}

static json_t *show_notes(struct cli *c, const struct server_seat *s)
{
	json_t *list = json_array();

	for (unsigned n = 0; n < SERVER_NOTE_END; n++)
		if (s->notes >> n & 1) {
			cli_print(c, "%s: %s\n", s->name, server_note_text(n));
			PACK_ITEM(list, "s", server_note_text(n));
		}
	return list;
}

static void show_stores(struct cli *c, const struct host *h, json_t *list)
{
	struct out *table =
		OUT_NEW("STORE", "DISK", ">SIZE", "LISTEN", "INTERFACE", ">QUEUE", ">CPU", ">NUMA");

	if (!h->plan.seats)
		cli_print(c, "no stores on this machine\n");
	for (size_t i = 0; i < h->plan.seats; i++)
		list_store(h, &h->plan.seat[i], table, list);
	cli_table(c, table);
	for (size_t i = 0; i < h->plan.seats; i++)
		PACK_INTO(json_array_get(list, i), "{s:o}", "notes",
			  show_notes(c, &h->plan.seat[i]));
}

static void show_nics(struct cli *c, const struct host *h, json_t *list)
{
	struct out *table = OUT_NEW("NIC", "DRIVER", ">MBIT/S", ">QUEUES", ">NUMA", "FLOW RULES");

	for (size_t i = 0; i < h->inv.cards; i++) {
		const struct server_card *n = &h->inv.card[i];

		OUT_ROW(table, n->name, n->driver, n->speed ? NUMBER(n->speed) : "",
			NUMBER(n->queues), NUMBER_CELL(n->numa),
			FORMAT("%s%s", n->steers ? "yes" : "no: ", n->why));
		PACK_ITEM(list, "{s:s,s:s,s:I,s:I,s:o,s:b,s:s,s:I}", "name", n->name, "driver",
			  n->driver, "mbit", (json_int_t)n->speed, "queues", (json_int_t)n->queues,
			  "numa", number_json(n->numa), "flow_rules", n->steers, "why", n->why,
			  "kernel_queues", (json_int_t)h->plan.kernel_queues[i]);
	}
	cli_print(c, "\n");
	cli_table(c, table);
}

static void show_cpus(struct cli *c, const struct host *h, json_t *list)
{
	size_t cores = 0;
	int32_t numa = 0;

	for (size_t i = 0; i < h->inv.cpus; i++) {
		cores += h->inv.cpu[i].core == h->inv.cpu[i].id;
		if (h->inv.cpu[i].numa > numa)
			numa = h->inv.cpu[i].numa;
		PACK_ITEM(list, "{s:I,s:I,s:o}", "cpu", (json_int_t)h->inv.cpu[i].id, "core",
			  (json_int_t)h->inv.cpu[i].core, "numa", number_json(h->inv.cpu[i].numa));
	}
	cli_print(c, "\n%zu CPU%s on %zu core%s, NUMA nodes: %d\n", h->inv.cpus,
		  PLURAL(h->inv.cpus), cores, PLURAL(cores), numa + 1);
}

static void show_other_disks(struct cli *c, const struct host *h, json_t *list)
{
	struct out *table = OUT_NEW("OTHER DISK", ">SIZE", "");

	for (size_t i = 0; i < h->inv.disks; i++) {
		const struct server_disk *d = &h->inv.disk[i];
		const char *hint = FORMAT("appears blank: %s", d->path);

		if (d->kind == SERVER_STORE)
			continue;
		OUT_ROW(table, d->device, SIZE_CELL(d->bytes),
			d->kind == SERVER_BLANK ? hint : d->why);
		PACK_ITEM(list, "{s:s,s:s,s:I,s:o,s:b,s:s}", "disk", d->device, "path", d->path,
			  "bytes", (json_int_t)d->bytes, "numa", number_json(d->numa), "blank",
			  d->kind == SERVER_BLANK, "why", d->why);
	}
	if (json_array_size(list))
		cli_print(c, "\n");
	cli_table(c, table);
}

int host_show(struct cli *c, const struct host *h)
{
	json_t *o = json_pack("{s:[], s:[], s:[], s:[]}", "stores", "cards", "other_disks", "cpus");

	show_stores(c, h, json_object_get(o, "stores"));
	show_nics(c, h, json_object_get(o, "cards"));
	show_cpus(c, h, json_object_get(o, "cpus"));
	show_other_disks(c, h, json_object_get(o, "other_disks"));
	return cli_json(c, o);
}
