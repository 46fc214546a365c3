/* SPDX-License-Identifier: BSD-2-Clause */
/* The rules of full stores, checked in a cluster without other faults. */
#include "port.h"

#define PROMISED_MIB  32u
#define LIMIT_NS      (60 * NS_S)
#define OWN_BLOCKS    512u /* the size of each volume that is not thin */
#define RIVALS	      3u
#define RIVAL_STEPS   1500u
#define MARGIN_BLOCKS 500u /* fewer than copying leaves to the clients of thin volumes */

static PER_SEED bool is_reserved; /* all free space is reserved for clients, and none writes */

/* A rollback rewrites the first block. */
void on_data_write(const struct store_op *op)
{
	if (is_reserved && op->block)
		violation("takes-reserve", "block %u of shard %u is copied", op->block, op->shard);
}

static void fill_all(enum fill fill, uint64_t left_blocks)
{
	trace("== all stores are filled: level %d, %lu blocks left", fill, left_blocks);
	for (struct machine *m = world.machine; m < world.machine + sim.nodes; m++) {
		m->full_until = NEVER;
		m->fill = fill;
		m->left_blocks = left_blocks;
		ballast_update(m);
	}
}

static void require(const char *kind, struct command *c)
{
	command_await(c);
	if (!has_succeeded(c))
		violation(kind, "xbd %s: %s", c->line, command_errors(c));
}

static void use_volume(const char *kind, struct model_volume *v, bool only_reads)
{
	struct command *c = client_start(random_host(), v, NULL, "--take-over");

	c->only_reads = only_reads;
	c->rounds_wanted = 2;
	if (!client_await(c, LIMIT_NS))
		violation(kind, "xbd %s: %s", c->line, command_errors(c));
	command_stop(c, SIGTERM);
	command_await(c);
}

static struct model_volume *create(const char *name, const struct model_snapshot *source,
				   struct command *c)
{
	c->volume = model_add_volume(name, source);
	c->licence = MAY_CREATE;
	require("setup", c);
	return c->volume;
}

static struct command *start(const char *line)
{
	return command_start(random_host(), line);
}

static struct command *start_stream(const char *source, unsigned replicas)
{
	struct command *sender = start(format("send %s", source));
	struct command *c = start(format("receive backup --thin --replicas %u", replicas));

	descriptors_pipe(sender->process, c->process);
	return c;
}

static struct model_snapshot *write_and_snapshot(struct model_volume *v, const char *name)
{
	struct model_snapshot *s;

	use_volume("setup", v, false);
	s = model_add_snapshot(v, name);
	require("setup", start(format("snapshot create %s", model_snapshot_name(s))));
	s->span.end = world.now;
	return s;
}

/* Each may be refused or pause. Returns whether the receive had nothing to copy. */
static bool try_background_work(unsigned replicas)
{
	struct command *receive;

	task_sleep(2 * NS_S); /* for replicas that lag */
	fill_all(FILL_REPORTED, (PROMISED_MIB << 20) / XBD_BLOCK_SIZE + MARGIN_BLOCKS);
	is_reserved = true;
	receive = start_stream("source@new --from old", replicas);
	command_await(receive);
	command_run("volume flatten clone");
	command_run("volume move clone node1 node3");
	is_reserved = false;
	return has_succeeded(receive);
}

static void leave_full_stores(struct model_volume *backup, struct model_volume *clone)
{
	fill_all(random_below(FILLS), 0);
	require("no-way-out", start("receive abort backup"));
	use_volume("no-way-out", backup, true);
	require("no-way-out", start("snapshot rollback source@new --no-undo"));
	require("no-way-out", start("snapshot delete source@new"));
	require("no-way-out", start("snapshot delete source@old"));
	require("no-way-out", start("volume delete source"));
	use_volume("no-way-out", clone, true);
	operator_delete_all();
}

static void check_empty_cluster(void)
{
	unsigned replicas = 1 + random_below(3);
	struct model_volume *source, *backup, *clone;
	struct model_snapshot *old, *new;

	memset(sim.volumes, 0, sizeof(sim.volumes));
	for (unsigned i = 0; i < sim.nodes; i++)
		require("setup",
			start(format("volume create thick%u --size %uM --replicas 1 --nodes %s", i,
				     PROMISED_MIB, world.machine[i].name)));
	source = create("source", NULL,
			start(format("volume create source --size 16M --thin --replicas %u%s",
				     replicas, has(WITH_ENCRYPTION) ? " --encrypt" : "")));
	old = write_and_snapshot(source, "old");
	new = write_and_snapshot(source, "new");
	clone = create("clone", old, start("volume clone source@old clone"));
	backup = create("backup", old, start_stream("source@old", replicas));
	if (try_background_work(replicas))
		model_add_write(backup, new);
	leave_full_stores(backup, clone);
}

/* --- a volume that is not thin can be written, whatever the others do --- */

static void await_port(struct port *p)
{
	const uint64_t begin = world.now;

	while (p->is_busy || p->is_queued || !p->is_open) {
		if (!is_running(p->export) || world.now > begin + LIMIT_NS)
			violation("client-hangs", "xbd %s", p->export->line);
		task_wait(world.now + 20 * NS_MS);
	}
}

static struct port *open_port(const char *volume)
{
	struct command *c = start(format("export %s", volume));

	c->is_daemon = true;
	c->port = calloc(1, sizeof(*c->port));
	*c->port = (struct port){
		.export = c, .name = volume, .user = task_current(), .is_wanted = true};
	await_port(c->port);
	return c->port;
}

static void close_port(struct port *p)
{
	command_stop(p->export, SIGTERM);
	command_await(p->export);
}

/* Writes a block, or trims the first `block` ones. */
static void submit(struct port *p, enum blk_op op, uint64_t block)
{
	p->data[0] = world.now;
	p->iov = (struct iovec){p->data, sizeof(p->data)};
	p->request = (struct blk_request){.op = BLK_TRIM, .len = block * XBD_BLOCK_SIZE};
	if (op == BLK_WRITE)
		p->request = (struct blk_request){op, 0, block * XBD_BLOCK_SIZE, sizeof(p->data),
						  &p->iov};
	p->is_queued = true;
	port_wake(p);
}

static void write_all(struct port *p, const char *kind)
{
	for (unsigned block = 0; block < OWN_BLOCKS; block++) {
		submit(p, BLK_WRITE, block);
		await_port(p);
		if (p->request.result)
			violation(kind, "block %u of %s: error %d", block, p->name,
				  p->request.result);
	}
}

/* Each writes at the same time as the others, until all are refused. rival[0] has snapshots. */
static void compete(struct port **rival)
{
	for (unsigned step = 0, refused = 0; step < RIVAL_STEPS && refused < RIVALS; step++) {
		if (!random_below(200))
			command_run(format("snapshot create log@s%u", step));
		if (!random_below(200)) {
			submit(rival[0], BLK_TRIM, 1 + random_below(OWN_BLOCKS));
			await_port(rival[0]);
			if (rival[0]->request.result)
				violation("no-way-out", "a trim fails: %d",
					  rival[0]->request.result);
		}
		for (unsigned i = 0; i < RIVALS; i++)
			submit(rival[i], BLK_WRITE, step % OWN_BLOCKS);
		refused = 0;
		for (unsigned i = 0; i < RIVALS; i++) {
			await_port(rival[i]);
			if (rival[i]->request.result && rival[i]->request.result != -ENOSPC)
				violation("client-error", "%s: error %d", rival[i]->name,
					  rival[i]->request.result);
			refused += rival[i]->request.result != 0;
		}
	}
}

static void check_promises(void)
{
	static const char *const names[RIVALS] = {"log", "thin", "clone"};
	static const char *const lists[] = {"node1", "node1,node2", "node1,node2,node3"};
	/* Writers overshoot a report by what each of them was told, and an outdated one by more. */
	const bool is_reported = chance(50);
	const unsigned left = OWN_BLOCKS + random_below(is_reported ? 64 : OWN_BLOCKS);
	const unsigned replicas = 1 + random_below(3);
	const char *options = format("--size %uK --replicas %u --nodes %s", OWN_BLOCKS * 4,
				     replicas, lists[replicas - 1]);
	struct port *db, *rival[RIVALS];

	require("setup", start(format("volume create db %s", options)));
	require("setup", start(format("volume create log %s", options)));
	require("setup", start(format("volume create thin --thin %s", options)));
	db = open_port("db");
	rival[0] = open_port(names[0]);
	write_all(rival[0], "setup");
	require("setup", start("snapshot create log@base"));
	require("setup",
		start(format("volume clone log@base clone --nodes %s", lists[replicas - 1])));
	for (unsigned i = 1; i < RIVALS; i++)
		rival[i] = open_port(names[i]);
	if (chance(50)) {
		write_all(db, "setup");
		submit(db, BLK_TRIM, OWN_BLOCKS);
		await_port(db);
	}
	for (unsigned i = 0; i < replicas; i++)
		ballast_occupy(&world.machine[i], left);
	for (uint64_t end = world.now + NS_S; is_reported && world.now < end;) {
		for (unsigned i = 0; i < RIVALS; i++) { /* an idle volume gets few reports */
			submit(rival[i], BLK_WRITE, 0);
			await_port(rival[i]);
		}
		task_sleep(20 * NS_MS);
	}
	compete(rival);
	for (unsigned i = 0; is_reported && i < replicas; i++) /* metadata takes a part */
		if (store_free_space(world.machine[i].store) < XBD_BLOCK_SIZE * OWN_BLOCKS / 2)
			violation("takes-promise", "node%u has too little space left", i + 1);
	write_all(db, "takes-promise");
	for (unsigned i = 0; i < RIVALS; i++)
		close_port(rival[i]);
	close_port(db);
	operator_delete_all();
}

void space_delete_all(void)
{
	if (!sim.restored_at && chance(30)) {
		operator_delete_all();
		if (chance(25))
			check_promises();
		else
			check_empty_cluster();
	} else {
		fill_all(random_below(FILLS), 0);
		operator_delete_all();
	}
}
