/* SPDX-License-Identifier: BSD-2-Clause */
/* The real storage daemon, on a sparse disk in memory that completes at once. */
#include "base/disk_watch.h"
#include "control/meta/etcd_members.h"
#include "sys/config/uuid.h"
#include "sys/io/disk.h"
#include "serve/node/machine.h"
#include "serve/node/node.h"
#include "proto/book.h"
#include "seam.h"

#define PAGE	   4096u
#define DISK_BYTES (256u << 20)

struct io_disk {
	struct disk disk;
	struct disk_watch watch;
	struct disk_op *submitted;
	uint8_t *page[DISK_BYTES / PAGE]; /* NULL = zeroes */
};

static void transfer(struct io_disk *d, const struct disk_op *op)
{
	static const uint8_t zeroes[PAGE];

	XBD_ASSERT(op->offset % PAGE == 0 && op->len % PAGE == 0);
	for (uint64_t done = 0; done < op->len; done += PAGE) {
		uint8_t **page = &d->page[(op->offset + done) / PAGE],
			*buf = (uint8_t *)op->buf + done;

		if (op->kind == DISK_READ)
			memcpy(buf, *page ?: zeroes, PAGE);
		else if (*page || memcmp(buf, zeroes, PAGE))
			*page = memcpy(*page ?: malloc(PAGE), buf, PAGE);
	}
}

static void submit(struct disk *disk, struct disk_op *op)
{
	struct io_disk *d = container_of(disk, struct io_disk, disk);

	if (op->kind == DISK_READ || op->kind == DISK_WRITE)
		transfer(d, op);
	op->next = d->submitted;
	d->submitted = op;
}

REPLACE(unsigned, io_disk_run, struct io_disk *d)
{
	unsigned n = 0;

	for (struct disk_op *op; (op = d->submitted); n++) {
		d->submitted = op->next;
		op->res = 0;
		op->done(op);
	}
	if (d == world.machine[self->machine].disk)
		ballast_update(&world.machine[self->machine]);
	return n;
}

static void check_formatted(void *ctx, int err)
{
	XBD_ASSERT(!err);
}

static struct io_disk *make_disk(void)
{
	struct store_format_args args = {.shards_max =
						 world.machine[self->machine].shards_max ?: 64,
					 .journal_bytes = 256ull * PAGE,
					 .seed = 1};
	struct io_disk *d = calloc(1, sizeof(*d));
	struct store *st;

	d->disk = (struct disk){submit, DISK_BYTES, PAGE};
	st = store_new(&d->disk);
	xbd_uuid_random(&args.uuid);
	if (world.machine[self->machine].is_on_shared_disk)
		memset(args.uuid.b + sizeof(args.uuid) - UUID_TAG_BYTES, 1, UUID_TAG_BYTES);
	store_format(st, &args, check_formatted, NULL);
	io_disk_run(d);
	store_free(st);
	return d;
}

REPLACE(int, io_disk_open, struct io_disk **out, struct loop *l, const char *path, const char **why)
{
	struct machine *m = &world.machine[self->machine];

	*out = m->disk = m->disk ?: make_disk();
	m->disk->submitted = NULL;
	m->ballast = NULL;
	m->is_closing = false;
	return 0;
}

REPLACE(struct store *, store_new, struct disk *disk)
{
	return world.machine[self->machine].store = REAL(store_new)(disk);
}

REPLACE(void, store_submit, struct store *st, struct store_op *op)
{
	bool is_write = op->kind == STORE_WRITE, in_book = op->block >= XBD_BOOK_AT;
	bool is_copy = (op->kind == STORE_REPAIR || op->kind == STORE_KEEP) && !op->flags;

	if (world.on_write && (is_write || op->kind == STORE_ZERO))
		world.on_write(&store_state(st, op->shard)->rec.volume, op);
	if (in_book && (is_write || op->kind == STORE_ZERO))
		on_book_write(&store_state(st, op->shard)->rec.volume, op);
	if (!in_book && (is_write || is_copy))
		on_data_write(op);
	REAL(store_submit)(st, op);
}

static int run_node(void *arg)
{
	struct xbd_conf conf = world.conf;

	conf_set(&conf, "node.name", world.machine[self->machine].name, NULL, 0);
	conf_set(&conf, "node.listen", network_address_text(self->machine), NULL, 0);
	conf.node.witness = world.machine[self->machine].is_witness;
	if (node_run(&conf))
		violation("node-failed", "%s", self->output[1].bytes);
	return 0;
}

void node_copy_disk(unsigned from, unsigned to)
{
	struct io_disk *d = world.machine[to].disk = malloc(sizeof(*d));

	*d = *world.machine[from].disk;
	for (size_t i = 0; i < COUNT(d->page); i++)
		if (d->page[i])
			d->page[i] = memcpy(malloc(PAGE), d->page[i], PAGE);
}

unsigned node_damage(unsigned machine, uint64_t value)
{
	struct io_disk *d = world.machine[machine].disk;
	unsigned n = 0;

	for (size_t i = 0; i < COUNT(d->page); i++) {
		uint8_t *page = d->page[i];

		/* A tag covers the end of each sector. */
		if (!page || memcmp(page, &value, sizeof(value)) ||
		    memcmp(page, page + sizeof(value), 512 - 2 * sizeof(value)))
			continue;
		page[PAGE / 2] ^= 1;
		n++;
	}
	return n;
}

unsigned node_damage_record(unsigned machine, const char *snapshot)
{
	struct io_disk *d = world.machine[machine].disk;
	unsigned n = 0;

	for (size_t i = 0; i < COUNT(d->page); i++) {
		const struct xbd_book_snapshot *s = (const void *)d->page[i];

		if (!s || s->magic != XBD_BOOK_SNAPSHOT_MAGIC || strcmp(s->name, snapshot))
			continue;
		d->page[i][PAGE / 2] ^= 1;
		n++;
	}
	return n;
}

void node_boot(unsigned machine)
{
	struct machine *m = &world.machine[machine];

	if (!m->daemon || m->daemon->has_ended)
		m->daemon = process_spawn(machine, run_node, NULL);
}

/* A member runs while the daemon of its node does. They do not serve the metadata. */
REPLACE(int, meta_list_members, struct meta *meta, unsigned timeout_ms, struct etcd_members *out)
{
	bool has_reply = false;

	out->n = 0;
	for (const struct machine *m = world.machine; m < world.machine + NODES_MAX; m++) {
		struct etcd_member *e = &out->at[out->n];

		if (!m->runs_etcd)
			continue;
		*e = (struct etcd_member){.id = ++out->n, .started = true};
		memcpy(e->name, m->name, sizeof(m->name));
		has_reply |= e->responds = e->has_leader = !m->daemon->has_ended;
	}
	if (has_reply || !out->n)
		return 0;
	out->n = 0;
	return META_EUNREACHABLE;
}

STUB(uint64_t, machine_number,
     world.machine[self->machine].is_on_shared_disk
	     ? MACHINES
	     : world.machine[self->machine].server ?: self->machine + 1,
     const char *file)
STUB(struct disk *, io_disk_get, &d->disk, struct io_disk *d)
STUB(struct disk_watch *, io_disk_watch, &d->watch, struct io_disk *d)
STUB(void, io_disk_info, (void)(*out = (struct io_disk_info){.direct = true}),
     const struct io_disk *d, struct io_disk_info *out)
STUB(int, io_disk_register, 0, struct io_disk *d, const struct iovec *areas, unsigned n)
STUB(bool, io_disk_has_shrunk, false, struct io_disk *d)
STUB(uint64_t, io_disk_last_size, DISK_BYTES, const struct io_disk *d)
STUB(void, io_disk_close, (void)0, struct io_disk *d)
STUB(void, io_disk_check_reads, (void)0, struct io_disk *d, uint64_t retry_ns)
STUB(bool, io_disk_is_in_doubt, false, const struct io_disk *d)
STUB(void, io_disk_halt, (void)(d->submitted = NULL), struct io_disk *d, int err)
STUB(int, io_disk_halt_error, 0, const struct io_disk *d)
STUB(bool, io_disk_is_idle, !d->submitted, const struct io_disk *d)
