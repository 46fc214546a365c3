/* SPDX-License-Identifier: BSD-2-Clause */
/* The front end of every export. Its one client writes unique values, and checks what it reads. */
#include "base/error.h"
#include "serve/export/frontend.h"
#include "sim.h"
#include "volume/volume.h"

#define WORDS (XBD_BLOCK_SIZE / sizeof(uint64_t))

/* The last one is in a second shard, which few volumes have. */
static const uint64_t offsets[BLOCKS] = {0, 900u << 10, 128u << 20};

struct client {
	struct command *command;
	struct client *next; /* of those that are connected */
	struct loop_task *volume_task;
	struct blk *blk;
	struct blk_channel channel;
	struct blk_request request;
	struct iovec iov;
	bool is_open, is_busy, is_draining;
	unsigned step; /* in the round: a read of each block, then a write */
	uint64_t begin, served_at;
	struct model_write *write;
	uint64_t data[WORDS];
};

static PER_SEED uint64_t last_value;
static PER_SEED struct client *connected;

struct command *client_start(unsigned host, struct model_volume *v, struct model_snapshot *snapshot,
			     const char *options)
{
	const char *name = snapshot ? model_snapshot_name(snapshot) : model_name(v);
	struct command *c = command_start(host, format("export %s %s", name, options));

	c->is_daemon = c->has_client = true;
	c->volume = v;
	c->snapshot = snapshot;
	c->only_reads = snapshot;
	c->licence = snapshot ? 0 : MAY_FENCE;
	c->rounds_wanted = 1;
	return c;
}

void client_add_round(struct command *c)
{
	c->rounds_wanted = c->rounds_done + 1;
	for (struct client *k = connected; k; k = k->next)
		if (k->command == c && is_running(c))
			loop_task_wake(k->volume_task);
	if (c->is_connected)
		task_wake(c->process->main, world.now);
}

bool client_await(struct command *c, uint64_t ns)
{
	for (uint64_t begin = world.now; c->rounds_done < c->rounds_wanted;) {
		if (!is_running(c) || c->client_error || world.now > begin + ns)
			return false;
		task_sleep(5 * NS_MS + (world.now - begin) / 8);
	}
	return true;
}

bool client_is_excused(const struct command *c)
{
	if (c->snapshot)
		return !model_must_keep(c->snapshot);
	FOR_COMMANDS (other)
		if (other != c && other->volume == c->volume && other->licence & MAY_FENCE &&
		    other->span.end >= c->span.begin)
			return true;
	return c->volume->is_deleted;
}

/* Only --force, or a later user, ends the claim of a client that is cut off with its host. */
void client_check_unused(const struct command *c)
{
	if (!(c->licence & MAY_FENCE) || strstr(c->line, "--force") || sim.restored_at ||
	    strstr(c->process->output[0].bytes ?: "", "\"repeated\": true"))
		return;
	for (const struct client *k = connected; k; k = k->next) {
		const struct command *user = k->command;
		bool is_last = user->volume == c->volume && !user->snapshot && is_running(user) &&
			       !user->was_stopped && k->served_at && k->served_at < c->span.begin;

		FOR_COMMANDS (other)
			is_last &= other == c || other == user || other->volume != c->volume ||
				   !(other->licence & MAY_FENCE) ||
				   other->span.end < user->span.begin;
		if (is_last)
			violation("used-volume", "xbd %s has succeeded beside xbd %s", c->line,
				  user->line);
	}
}

static void check_read(const struct client *k, unsigned block)
{
	const struct command *c = k->command;
	struct span span = {k->begin, world.now};
	uint64_t value = k->data[0];

	if (memcmp(k->data, k->data + 1, sizeof(k->data) - sizeof(value)) ||
	    !(c->snapshot ? model_snapshot_may_hold(c->snapshot, block, value)
			  : model_volume_may_hold(c->volume, block, span, value)))
		violation("wrong-data", "xbd %s: block %u has value %lu", c->line, block, value);
}

static void check_error(const struct client *k, int err)
{
	struct command *c = k->command;

	if (err == -ENOSPC && has(FAULT_full) && sim.disturbed_until + 10 * NS_S > k->begin)
		return;
	c->client_error = err;
	if (!c->was_stopped && !client_is_excused(c))
		violation("client-error", "xbd %s: %s", c->line, xbd_strerror(err));
}

static void complete(struct blk_request *request)
{
	struct client *k = container_of(request, struct client, request);
	const struct volume *served = container_of(k->blk, struct volume, blk);
	struct command *c = k->command;
	unsigned block = k->step++ % BLOCKS;

	k->is_busy = false;
	k->served_at = k->served_at ?: request->result ? 0 : world.now;
	trace("client: %s block %u, value %lu: result %d", k->write ? "write" : "read", block,
	      k->data[0], request->result);
	if (request->result) {
		check_error(k, request->result);
	} else if (!c->snapshot && !uuid_equal(&served->cfg->uuid, &c->volume->uuid)) {
		violation("wrong-volume", "xbd %s serves a former volume of that name", c->line);
	} else if (k->write) {
		k->write->span.end = world.now;
		model_confirm_use(c);
	} else {
		check_read(k, block);
	}
}

static void submit(struct client *k, unsigned block, bool writes)
{
	k->iov = (struct iovec){k->data, sizeof(k->data)};
	k->request = (struct blk_request){writes ? BLK_WRITE : BLK_READ, 0, offsets[block],
					  sizeof(k->data), &k->iov};
	k->begin = world.now;
	k->is_busy = true;
	k->write = writes ? model_add_write(k->command->volume, NULL) : NULL;
	if (writes) {
		k->write->block = block;
		k->write->value = ++last_value;
		for (unsigned i = 0; i < WORDS; i++)
			k->data[i] = last_value;
	}
	blk_submit(&k->channel, &k->request);
}

static void end_round(struct client *k)
{
	struct command *c = k->command;

	k->step = 0;
	if (!c->rounds_done++)
		count_coverage(c->action);
	if (blk_channel_resize(&k->channel) < (uint64_t)c->number << 20)
		violation("wrong-size", "xbd %s serves less than %u MiB", c->line, c->number);
	if (c->exits_when_done)
		command_stop(c, SIGTERM);
}

static bool has_work(const void *state)
{
	const struct client *k = state;

	return k->is_open && !k->is_busy && !k->is_draining && !k->command->client_error &&
	       k->command->rounds_done < k->command->rounds_wanted;
}

static void disconnect(void *state)
{
	struct client *k = state, **at = &connected;

	if (!k->is_open)
		return;
	blk_channel_close(&k->channel);
	while (*at != k)
		at = &(*at)->next;
	*at = k->next;
	k->is_open = false;
}

static void run(void *state)
{
	struct client *k = state;

	/* It leaves just before its export is stopped, unless it waits for a request. */
	if (k->command && k->command->was_stopped && !k->command->keeps_client && !k->is_busy)
		disconnect(k);
	while (has_work(k)) {
		unsigned block = k->step % BLOCKS;
		bool writes = k->step >= BLOCKS;

		if (k->step == 2 * BLOCKS)
			end_round(k);
		else if (offsets[block] >= k->channel.size ||
			 (writes && (k->command->only_reads || chance(30))))
			k->step++;
		else
			submit(k, block, writes);
	}
}

static int create(void *state, const struct frontend_args *args)
{
	struct client *k = state;

	k->command = self->command;
	k->volume_task = args->task;
	k->blk = self->command->has_client ? args->blk : NULL;
	return 0;
}

static int listen_for_client(void *state)
{
	return 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): as in struct frontend_ops */
static void accept_client(void *state, char *uri, size_t size)
{
	static const struct blk_channel_ops ops = {complete};
	struct client *k = state;

	if (!k->blk)
		return;
	blk_channel_open(&k->channel, k->blk, &ops, NULL, k);
	k->is_open = k->command->is_connected = true;
	k->next = connected;
	connected = k;
}

static bool drain(void *state)
{
	struct client *k = state;

	k->is_draining = true;
	return !k->is_busy;
}

static unsigned count_clients(const void *state)
{
	return ((const struct client *)state)->is_open;
}

static const struct blk_stats *get_stats(const void *state)
{
	return NULL;
}

static void add_nothing(void *state, json_t *reply)
{
}

static bool pause_nothing(void *state, bool is_paused)
{
	return true;
}

REPLACE_DATA(ublk_frontend) = {.state_bytes = sizeof(struct client),
			       .create = create,
			       .listen = listen_for_client,
			       .accept = accept_client,
			       .run = run,
			       .has_work = has_work,
			       .drain = drain,
			       .pause = pause_nothing,
			       .destroy = disconnect,
			       .count_clients = count_clients,
			       .get_stats = get_stats,
			       .add_status = add_nothing,
			       .add_stats = add_nothing};
