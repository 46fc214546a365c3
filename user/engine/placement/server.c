/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/server.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/uuid.h"

const char *server_note_text(enum server_note note)
{
	static const char *const text[] = {
#define X(name, words) [SERVER_NOTE_##name] = (words),
		SERVER_NOTES(X)
#undef X
	};

	XBD_ASSERT(note < SERVER_NOTE_END);
	return text[note];
}

static void add_note(struct server_seat *seat, enum server_note note)
{
	seat->notes |= 1u << note;
}

/* ---- who is who ------------------------------------------------------------------------------ */

/* The seat whose store has this UUID; NULL = none. */
static struct server_seat *find_store(struct server_plan *p, const struct xbd_uuid *store)
{
	for (size_t i = 0; i < p->seats; i++)
		if (!uuid_zero(&p->seat[i].store) && uuid_equal(&p->seat[i].store, store))
			return &p->seat[i];
	return NULL;
}

/* The seat of a disk that is gone from this place; NULL = none. */
static struct server_seat *find_gone(struct server_plan *p, const char *place)
{
	for (size_t i = 0; i < p->seats && *place; i++)
		if (p->seat[i].disk < 0 && !strcmp(p->seat[i].place, place))
			return &p->seat[i];
	return NULL;
}

static void take_seat(struct server_seat *seat, const struct server *s, size_t disk)
{
	const struct server_disk *d = &s->disk[disk];

	seat->disk = (int32_t)disk;
	seat->store = d->store;
	memcpy(seat->place, d->place, sizeof(seat->place));
}

static bool is_free(const struct server_plan *p, const struct server *s, uint16_t port,
		    const char *name)
{
	for (size_t i = 0; i < s->takens; i++)
		if (s->taken[i] == port)
			return false;
	for (size_t i = 0; i < p->seats; i++)
		if (p->seat[i].port == port || !strcmp(p->seat[i].name, name))
			return false;
	return true;
}

/* The lowest that is free, with the name of the same number if the store has none. */
static void choose_port(const struct server_plan *p, const struct server *s,
			struct server_seat *seat)
{
	char name[XBD_NAME_MAX + 1] = "";

	for (uint16_t i = 0; !seat->port; i++) {
		if (!seat->name[0])
			snprintf(name, sizeof(name), "%.*s-%u", XBD_NAME_MAX - 6, s->name, i);
		if (is_free(p, s, (uint16_t)(XBD_PORT + i), name))
			seat->port = (uint16_t)(XBD_PORT + i);
	}
	if (!seat->name[0])
		memcpy(seat->name, name, sizeof(name));
}

static int add_seat(struct server_plan *p, const struct server *s, size_t disk)
{
	struct server_seat *seat = &p->seat[p->seats];

	if (p->seats == SERVER_SEATS_MAX)
		return -E2BIG;
	memset(seat, 0, sizeof(*seat));
	seat->cpu = -1;
	choose_port(p, s, seat);
	take_seat(seat, s, disk);
	p->seats++;
	return 0;
}

/* "nvme2" before "nvme10": of names made alike the shorter one has the lower number. */
static int compare_names(const char *a, const char *b)
{
	size_t x = strlen(a), y = strlen(b);

	return x == y ? strcmp(a, b) : x < y ? -1 : 1;
}

static int compare_disks(const void *a, const void *b)
{
	const struct server_disk *const *x = a, *const *y = b;
	int order = compare_names((*x)->place, (*y)->place);

	return order ? order : compare_names((*x)->device, (*y)->device);
}

/* Stores that nobody knows yet, in the order of their places. */
static int seat_new_stores(struct server_plan *p, const struct server *s)
{
	const struct server_disk **new = calloc(s->disks + 1, sizeof(*new));
	struct server_seat *gone;
	size_t n = 0;
	int err = 0;

	if (!new)
		return -ENOMEM;
	for (size_t i = 0; i < s->disks; i++)
		if (s->disk[i].kind == SERVER_STORE && !find_store(p, &s->disk[i].store))
			new[n++] = &s->disk[i];
	qsort(new, n, sizeof(*new), compare_disks);
	for (size_t i = 0; i < n && !err; i++) {
		size_t disk = (size_t)(new[i] - s->disk);

		gone = find_gone(p, new[i]->place);
		if (gone) {
			take_seat(gone, s, disk);
			add_note(gone, SERVER_NOTE_REPLACED);
		} else if (!find_store(p, &new[i]->store)) { /* not a copy of the one before */
			err = add_seat(p, s, disk);
		}
	}
	free(new);
	return err;
}

static int seat_stores(struct server_plan *p, const struct server *s)
{
	int err;

	for (size_t i = 0; i < s->knowns; i++) {
		struct server_seat *seat = &p->seat[i];

		*seat = s->known[i];
		seat->disk = -1;
		seat->notes = 0;
		p->seats++;
	}
	for (size_t i = 0; i < p->seats; i++)
		choose_port(p, s, &p->seat[i]);
	for (size_t i = 0; i < s->disks; i++) {
		struct server_seat *seat =
			s->disk[i].kind == SERVER_STORE ? find_store(p, &s->disk[i].store) : NULL;

		if (seat && seat->disk < 0)
			take_seat(seat, s, i);
	}
	err = s->restore ? 0 : seat_new_stores(p, s);
	for (size_t i = 0; i < p->seats; i++)
		if (p->seat[i].disk < 0)
			add_note(&p->seat[i], SERVER_NOTE_GONE);
	return err;
}

static int compare_ports(const void *a, const void *b)
{
	const struct server_seat *x = a, *y = b;

	return (x->port > y->port) - (x->port < y->port);
}

/* ---- addresses ------------------------------------------------------------------------------- */

int server_find_address(const struct server *s, const char *text)
{
	for (size_t i = 0; i < s->addresses; i++)
		if (!strcmp(s->address[i].text, text))
			return (int)i;
	return -1;
}

static uint32_t address_speed(const struct server *s, const struct server_address *a)
{
	uint32_t speed = 0;

	for (uint32_t i = 0; i < a->cards; i++)
		speed += s->card[a->card[i]].speed;
	return speed;
}

static int32_t address_numa(const struct server *s, const struct server_address *a)
{
	int32_t numa = a->cards ? s->card[a->card[0]].numa : -1;

	for (uint32_t i = 1; i < a->cards; i++)
		if (s->card[a->card[i]].numa != numa)
			return -1;
	return numa;
}

static int32_t disk_numa(const struct server *s, const struct server_seat *seat)
{
	return seat->disk < 0 ? -1 : s->disk[seat->disk].numa;
}

static size_t count_listeners(const struct server_plan *p, const char *address)
{
	size_t n = 0;

	for (size_t i = 0; i < p->seats; i++)
		n += !strcmp(p->seat[i].address, address);
	return n;
}

/* Of the fastest: one near the disk, then the one with the fewest stores. */
static const struct server_address *choose_address(const struct server_plan *p,
						   const struct server *s, int32_t numa)
{
	const struct server_address *best = NULL;
	size_t best_cost = 0;
	uint32_t speed = 0;

	for (size_t i = 0; i < s->addresses; i++)
		if (!s->address[i].further && address_speed(s, &s->address[i]) > speed)
			speed = address_speed(s, &s->address[i]);
	for (size_t i = 0; i < s->addresses; i++) {
		const struct server_address *a = &s->address[i];
		int32_t there = address_numa(s, a);
		size_t cost = count_listeners(p, a->text);

		if (a->further || address_speed(s, a) < speed)
			continue;
		if (numa >= 0 && there >= 0 && there != numa)
			cost += SERVER_SEATS_MAX;
		if (!best || cost < best_cost) {
			best = a;
			best_cost = cost;
		}
	}
	return best;
}

/* An address that is away may come back: only who plans for the whole machine gives another one. */
static bool is_kept(const struct server *s, const struct server_seat *seat)
{
	return s->keep && *seat->address && server_find_address(s, seat->address) < 0;
}

static void give_addresses(struct server_plan *p, const struct server *s)
{
	for (size_t i = 0; i < p->seats; i++) {
		struct server_seat *seat = &p->seat[i];
		const struct server_address *a;

		if (server_find_address(s, seat->address) >= 0 || is_kept(s, seat))
			continue;
		seat->address[0] = 0;
		a = choose_address(p, s, disk_numa(s, seat));
		if (a)
			memcpy(seat->address, a->text, sizeof(seat->address));
		else
			add_note(seat, SERVER_NOTE_NO_ADDRESS);
	}
}

/* ---- queues ---------------------------------------------------------------------------------- */

struct queues {
	uint64_t all;	/* that each card below an address has */
	uint64_t near;	/* whose interrupts are on the card's NUMA node, on each of them */
	uint64_t taken; /* by stores, on any of them */
	bool steers;
};

static uint64_t first_bits(uint32_t n)
{
	return n >= 64 ? UINT64_MAX : (1ull << n) - 1;
}

/* The kernel keeps at least a quarter for all that is not for stores. */
static uint32_t kernel_share(uint32_t queues)
{
	uint32_t n = min_u64(queues, SERVER_QUEUES_MAX);

	return n < 4 ? 1 : n / 4;
}

/* Drivers such as mlx5 give the first queues to the CPUs of the NIC's NUMA node, one each. */
static uint64_t find_near_queues(const struct server *s, const struct server_card *c)
{
	uint32_t cpus = 0;

	for (size_t i = 0; i < s->cpus; i++)
		cpus += s->cpu[i].numa == c->numa;
	return c->numa < 0 || !cpus ? UINT64_MAX : first_bits(cpus);
}

static struct queues read_queues(const struct server *s, const uint64_t *taken,
				 const struct server_address *a)
{
	struct queues q = {.all = UINT64_MAX, .near = UINT64_MAX};

	for (uint32_t i = 0; i < a->cards; i++) {
		const struct server_card *c = &s->card[a->card[i]];

		if (!c->steers)
			continue;
		q.steers = true;
		q.all &= first_bits(c->queues);
		q.near &= find_near_queues(s, c);
		q.taken |= taken[a->card[i]];
	}
	return q;
}

static void take_queues(const struct server_seat *seat, uint64_t *taken,
			const struct server_address *a)
{
	for (uint32_t i = 0; i < a->cards; i++)
		taken[a->card[i]] |= seat->queues;
}

/* What it has is checked first; `again`: it gets one if it has none. */
static void give_queue(struct server_seat *seat, const struct server *s, uint64_t *taken,
		       bool again)
{
	int at = server_find_address(s, seat->address);
	const struct server_address *a = at < 0 ? NULL : &s->address[at];
	struct queues q = a ? read_queues(s, taken, a) : (struct queues){0};
	uint64_t left;

	if (is_kept(s, seat)) { /* through which cards is not known now */
		for (size_t i = 0; i < s->cards; i++)
			taken[i] |= seat->queues;
		return;
	}
	if (!again && (!q.steers || seat->queues & (q.taken | ~q.all)))
		seat->queues = 0;
	if (again && a && !seat->queues) {
		uint32_t count = (uint32_t)__builtin_popcountll(q.all);

		left = q.all & ~q.taken & ~first_bits(kernel_share(count));
		left = left & q.near ?: left;
		/* From the top, so that RSS keeps all other queues. */
		seat->queues = q.steers && left ? 1ull << (63 - __builtin_clzll(left)) : 0;
		if (!seat->queues)
			add_note(seat, q.steers ? SERVER_NOTE_NO_QUEUE : SERVER_NOTE_NO_RULES);
	}
	if (a)
		take_queues(seat, taken, a);
}

static bool has_many_queues(const struct server *s, const struct server_seat *seat)
{
	int at = server_find_address(s, seat->address);
	const uint64_t none[SERVER_CARDS_MAX] = {0};
	struct queues q = at < 0 ? (struct queues){0} : read_queues(s, none, &s->address[at]);

	return q.steers && __builtin_popcountll(q.all) > (int)SERVER_QUEUES_ALONE;
}

/* A store that is alone keeps all queues if they are few: then nothing needs to be steered. */
static void give_queues(struct server_plan *p, const struct server *s)
{
	uint64_t taken[SERVER_CARDS_MAX] = {0};

	for (size_t i = 0; i < p->seats; i++)
		give_queue(&p->seat[i], s, taken, false);
	for (size_t i = 0; i < p->seats && !s->restore; i++)
		if (p->seats > 1 || has_many_queues(s, &p->seat[i]))
			give_queue(&p->seat[i], s, taken, true);
	for (size_t i = 0; i < s->cards; i++)
		p->kernel_queues[i] =
			taken[i] && s->card[i].steers ? (uint32_t)__builtin_ctzll(taken[i]) : 0;
}

/* ---- cores ----------------------------------------------------------------------------------- */

enum { CPU_FREE, CPU_SYSTEM, CPU_STORE };

static int find_cpu(const struct server *s, int32_t id)
{
	for (size_t i = 0; i < s->cpus; i++)
		if ((int32_t)s->cpu[i].id == id)
			return (int)i;
	return -1;
}

/* The first core of each NUMA node stays free for the kernel and other programs. */
static void keep_system_cores(const struct server *s, uint8_t *use)
{
	for (size_t i = 0; i < s->cpus; i++) {
		bool first = true;

		for (size_t k = 0; k < s->cpus; k++)
			first &= s->cpu[k].numa != s->cpu[i].numa ||
				 s->cpu[k].core >= s->cpu[i].core;
		use[i] = first ? CPU_SYSTEM : CPU_FREE;
	}
}

static bool core_is_shared(const struct server *s, const uint8_t *use, size_t cpu)
{
	for (size_t i = 0; i < s->cpus; i++)
		if (i != cpu && s->cpu[i].core == s->cpu[cpu].core && use[i] == CPU_STORE)
			return true;
	return false;
}

static bool is_far(const struct server *s, size_t cpu, int32_t numa)
{
	return numa >= 0 && s->cpu[cpu].numa >= 0 && s->cpu[cpu].numa != numa;
}

/*
 * Near the disk: the memory of a store is large, and so it is spread over the NUMA nodes as the
 * disks are. A whole core far away is better than half of a near one.
 */
static void choose_cpu(struct server_seat *seat, const struct server *s, uint8_t *use, int32_t numa)
{
	unsigned best_cost = 4;
	int best = -1;

	for (size_t i = 0; i < s->cpus; i++) {
		unsigned cost = 2 * core_is_shared(s, use, i) + is_far(s, i, numa);

		if (use[i] != CPU_FREE || cost >= best_cost)
			continue;
		best = (int)i;
		best_cost = cost;
	}
	if (best < 0)
		return;
	seat->cpu = (int32_t)s->cpu[best].id;
	use[best] = CPU_STORE;
}

static void note_cpu(struct server_seat *seat, const struct server *s, const uint8_t *use,
		     int32_t numa)
{
	int cpu = find_cpu(s, seat->cpu);

	if (cpu < 0) {
		add_note(seat, SERVER_NOTE_NO_CORE);
		return;
	}
	if (is_far(s, (size_t)cpu, numa))
		add_note(seat, SERVER_NOTE_FAR_CORE);
	if (core_is_shared(s, use, (size_t)cpu))
		add_note(seat, SERVER_NOTE_SHARED_CORE);
}

static int give_cores(struct server_plan *p, const struct server *s)
{
	uint8_t *use = calloc(s->cpus + 1, 1);

	if (!use)
		return -ENOMEM;
	keep_system_cores(s, use);
	for (size_t i = 0; i < p->seats; i++) {
		int cpu = find_cpu(s, p->seat[i].cpu);

		if (cpu < 0 || use[cpu] == CPU_STORE)
			p->seat[i].cpu = -1;
		else
			use[cpu] = CPU_STORE;
	}
	for (size_t i = 0; i < p->seats; i++)
		if (p->seat[i].cpu < 0 && !s->restore)
			choose_cpu(&p->seat[i], s, use, disk_numa(s, &p->seat[i]));
	for (size_t i = 0; i < p->seats; i++)
		note_cpu(&p->seat[i], s, use, disk_numa(s, &p->seat[i]));
	free(use);
	return 0;
}

int server_plan(const struct server *s, struct server_plan *out)
{
	int err;

	memset(out, 0, sizeof(*out));
	if (s->knowns > SERVER_SEATS_MAX || s->cards > SERVER_CARDS_MAX)
		return -E2BIG;
	err = seat_stores(out, s);
	if (err)
		return err;
	qsort(out->seat, out->seats, sizeof(out->seat[0]), compare_ports);
	give_addresses(out, s);
	give_queues(out, s);
	return give_cores(out, s);
}
