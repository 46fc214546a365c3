/* SPDX-License-Identifier: BSD-2-Clause */
/* The plan for this machine as tables and as JSON. */
#include <stdio.h>
#include <string.h>

#include "cmd/host.h"
#include "cmd/out.h"
#include "config/queues.h"
#include "host/settings.h"

/* A number of which -1 means "not known". */
static void number_cell(struct out *o, int32_t number)
{
	if (number < 0)
		out_cell(o, "%s", "");
	else
		out_cell(o, "%d", number);
}

static const char *interface_of(const struct host *h, const struct server_seat *seat)
{
	int at = server_find_address(&h->server, seat->address);

	return at < 0 ? "" : h->inv.address[at].interface;
}

static void write_queues(const struct host *h, const struct server_seat *seat, char *buf,
			 size_t size)
{
	queues_text(seat->queues, buf, size);
	if (!*buf)
		snprintf(buf, size, "%s", h->plan.seats == 1 ? "all" : "any");
}

static void print_stores(const struct host *h)
{
	static const char *const heads[] = {"STORE",  "DISK", ">SIZE", "LISTEN", "INTERFACE",
					    ">QUEUE", ">CPU", ">NUMA", NULL};
	struct out *o = out_new(heads);

	for (size_t i = 0; i < h->plan.seats; i++) {
		const struct server_seat *s = &h->plan.seat[i];
		const struct server_disk *d = s->disk < 0 ? NULL : &h->inv.disk[s->disk];
		char listen[SERVER_ADDRESS_MAX + 8], queues[QUEUES_TEXT];

		settings_listen(s, listen, sizeof(listen));
		write_queues(h, s, queues, sizeof(queues));
		out_cell(o, "%s", s->name);
		out_cell(o, "%s", !d ? "gone" : strcmp(d->device, "file") ? d->device : d->path);
		out_cell(o, "%s", d ? cli_cell(d->bytes) : "");
		out_cell(o, "%s", listen);
		out_cell(o, "%s", interface_of(h, s));
		out_cell(o, "%s", queues);
		number_cell(o, s->cpu);
		number_cell(o, d ? d->numa : -1);
	}
	out_print(o, stdout);
}

static void print_notes(const struct host *h)
{
	for (size_t i = 0; i < h->plan.seats; i++)
		for (unsigned n = 0; n < SERVER_NOTE_END; n++)
			if (h->plan.seat[i].notes >> n & 1)
				printf("%s: %s\n", h->plan.seat[i].name, server_note_text(n));
}

static void print_cards(const struct host *h)
{
	static const char *const heads[] = {"NIC",   "DRIVER",	   ">MBIT/S", ">QUEUES",
					    ">NUMA", "FLOW RULES", NULL};
	struct out *o = out_new(heads);

	for (size_t i = 0; i < h->inv.cards; i++) {
		const struct server_card *c = &h->inv.card[i];

		out_cell(o, "%s", c->name);
		out_cell(o, "%s", c->driver);
		out_cell(o, "%.0u", c->speed);
		out_cell(o, "%u", c->queues);
		number_cell(o, c->numa);
		out_cell(o, "%s%s", c->steers ? "yes" : "no: ", c->why);
	}
	putchar('\n');
	out_print(o, stdout);
}

static void print_other_disks(const struct host *h)
{
	static const char *const heads[] = {"OTHER DISK", ">SIZE", "", NULL};
	struct out *o = out_new(heads);
	bool any = false;

	for (size_t i = 0; i < h->inv.disks; i++) {
		const struct server_disk *d = &h->inv.disk[i];

		if (d->kind == SERVER_STORE)
			continue;
		if (!any)
			putchar('\n');
		any = true;
		out_cell(o, "%s", d->device);
		out_cell(o, "%s", cli_cell(d->bytes));
		if (d->kind == SERVER_BLANK)
			out_cell(o, "blank: format it with \"xbd store format %s\"", d->path);
		else
			out_cell(o, "%s", d->why);
	}
	out_print(o, stdout);
}

static void print_processors(const struct host *h)
{
	size_t cores = 0;
	int32_t numa = 0;

	for (size_t i = 0; i < h->inv.cpus; i++) {
		cores += h->inv.cpu[i].core == h->inv.cpu[i].id;
		if (h->inv.cpu[i].numa > numa)
			numa = h->inv.cpu[i].numa;
	}
	printf("\n%zu CPUs on %zu cores, NUMA nodes: %d\n", h->inv.cpus, cores, numa + 1);
}

void host_print(const struct host *h)
{
	if (!h->plan.seats)
		puts("no stores on this machine");
	print_stores(h);
	print_notes(h);
	print_cards(h);
	print_processors(h);
	print_other_disks(h);
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static json_t *numa_json(int32_t numa)
{
	return numa < 0 ? json_null() : json_integer(numa);
}

static json_t *queues_json(uint64_t queues)
{
	json_t *list = json_array();

	for (; queues; queues &= queues - 1)
		json_array_append_new(list, json_integer(__builtin_ctzll(queues)));
	return list;
}

static json_t *notes_json(uint32_t notes)
{
	json_t *list = json_array();

	for (unsigned n = 0; n < SERVER_NOTE_END; n++)
		if (notes >> n & 1)
			json_array_append_new(list, json_string(server_note_text(n)));
	return list;
}

static json_t *seat_json(const struct host *h, const struct server_seat *s)
{
	const struct server_disk *d = s->disk < 0 ? NULL : &h->inv.disk[s->disk];
	char listen[SERVER_ADDRESS_MAX + 8];

	settings_listen(s, listen, sizeof(listen));
	return json_pack("{s:s,s:s,s:s?,s:s?,s:I,s:s,s:s,s:I,s:o,s:o,s:o,s:o}", "name", s->name,
			 "store", cli_uuid(&s->store), "disk", d ? d->device : NULL, "path",
			 d ? d->path : NULL, "bytes", (json_int_t)(d ? d->bytes : 0), "listen",
			 listen, "interface", interface_of(h, s), "port", (json_int_t)s->port,
			 "queues", queues_json(s->queues), "cpu", numa_json(s->cpu), "numa",
			 numa_json(d ? d->numa : -1), "notes", notes_json(s->notes));
}

static json_t *card_json(const struct host *h, size_t i)
{
	const struct server_card *c = &h->inv.card[i];

	return json_pack("{s:s,s:s,s:I,s:I,s:o,s:b,s:s,s:I}", "name", c->name, "driver", c->driver,
			 "mbit", (json_int_t)c->speed, "queues", (json_int_t)c->queues, "numa",
			 numa_json(c->numa), "flow_rules", c->steers, "why", c->why,
			 "kernel_queues", (json_int_t)h->plan.kernel_queues[i]);
}

static json_t *disk_json(const struct server_disk *d)
{
	return json_pack("{s:s,s:s,s:I,s:o,s:b,s:s}", "disk", d->device, "path", d->path, "bytes",
			 (json_int_t)d->bytes, "numa", numa_json(d->numa), "blank",
			 d->kind == SERVER_BLANK, "why", d->why);
}

json_t *host_json(const struct host *h)
{
	json_t *stores = json_array(), *cards = json_array(), *disks = json_array(),
	       *cpus = json_array();

	for (size_t i = 0; i < h->plan.seats; i++)
		json_array_append_new(stores, seat_json(h, &h->plan.seat[i]));
	for (size_t i = 0; i < h->inv.cards; i++)
		json_array_append_new(cards, card_json(h, i));
	for (size_t i = 0; i < h->inv.disks; i++)
		if (h->inv.disk[i].kind != SERVER_STORE)
			json_array_append_new(disks, disk_json(&h->inv.disk[i]));
	for (size_t i = 0; i < h->inv.cpus; i++)
		json_array_append_new(cpus, json_pack("{s:I,s:I,s:o}", "cpu",
						      (json_int_t)h->inv.cpu[i].id, "core",
						      (json_int_t)h->inv.cpu[i].core, "numa",
						      numa_json(h->inv.cpu[i].numa)));
	return json_pack("{s:o,s:o,s:o,s:o}", "stores", stores, "cards", cards, "other_disks",
			 disks, "cpus", cpus);
}
