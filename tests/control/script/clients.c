/* SPDX-License-Identifier: BSD-2-Clause */
/* Statements that export volumes, and read and write them. */
#include "../port.h"
#include "script.h"
#include "volume/plan.h"

#define PATIENCE_NS (20 * NS_S) /* a client that waits longer counts as refused */

/* Also connects. */
bool script_await_port(struct port *p)
{
	const uint64_t begin = world.now;

	p->is_wanted = true;
	p->user = task_current();
	port_wake(p);
	while (p->is_busy || p->is_queued || p->is_wanted != p->is_open) {
		if (!is_running(p->export) || world.now > begin + PATIENCE_NS)
			return false;
		task_wait(world.now + 20 * NS_MS);
	}
	return true;
}

static struct command *start_export(unsigned host, const char *arguments)
{
	return script_start(host, format("export %s", arguments));
}

static const char *open_job(struct statement *s, bool is_program)
{
	void **job = script_variable("job", take_word(s));
	struct command *c = *job = start_export(s->host, s->rest);

	c->is_program = is_program;
	return script_await_port(c->port) ? SCRIPT_OK : SCRIPT_FAILS;
}

const char *play_open(struct statement *s)
{
	return open_job(s, false);
}

const char *play_program(struct statement *s)
{
	return open_job(s, true);
}

REPLACE(int, volume_plan_open, struct volume_plan *p, struct cluster *cl, struct volume_opening *o)
{
	if (self->command->is_program)
		cl->command = NULL;
	return REAL(volume_plan_open)(p, cl, o);
}

static bool transfer(struct port *p, enum blk_op op, uint64_t block, uint64_t value)
{
	for (unsigned i = 0; i < WORDS; i++)
		p->data[i] = op == BLK_WRITE ? value : ~value;
	p->iov = (struct iovec){.iov_base = p->data, .iov_len = sizeof(p->data)};
	p->request = (struct blk_request){
		.op = op, .offset = block * XBD_BLOCK_SIZE, .len = sizeof(p->data), .iov = &p->iov};
	p->is_queued = true;
	if (!script_await_port(p) || p->request.result)
		return false;
	for (unsigned i = 0; i < WORDS; i++)
		if (p->data[i] != value)
			script_fail("block %lu has value %lu", block, p->data[i]);
	return true;
}

static const char *use_volume(struct statement *s, enum blk_op op)
{
	static const uint64_t blocks[] = {0, 70, 200};
	const char *name = take_word(s);
	struct command *open = *script_variable("job", name);
	struct command *c = open ?: start_export(s->host, name);
	const uint64_t value = take_number(s), first = *s->rest ? take_number(s) : 0;
	const uint64_t count = *s->rest ? take_number(s) : 0;
	bool is_done = script_await_port(c->port);

	*script_variable("last", "") = c;
	for (unsigned i = 0; is_done && i < (count ?: COUNT(blocks)); i++)
		is_done = transfer(c->port, op, first + (count ? i : blocks[i]), value);
	if (!open) {
		command_stop(c, SIGTERM);
		script_await(c);
	}
	return is_done ? SCRIPT_OK : SCRIPT_FAILS;
}

const char *play_read(struct statement *s)
{
	return use_volume(s, BLK_READ);
}

const char *play_write(struct statement *s)
{
	return use_volume(s, BLK_WRITE);
}

static struct port *take_port(struct statement *s)
{
	return ((struct command *)*script_variable("job", take_word(s)))->port;
}

const char *play_detach(struct statement *s)
{
	struct port *p = take_port(s);

	p->is_wanted = false;
	port_wake(p);
	task_sleep(10 * NS_MS);
	return p->is_open ? SCRIPT_FAILS : SCRIPT_OK;
}

const char *play_scatter(struct statement *s)
{
	struct port *p = take_port(s);
	const uint64_t value = take_number(s), count = take_number(s), step = take_number(s);

	for (uint64_t i = 0; i < count; i++)
		if (!transfer(p, BLK_WRITE, i * step, value))
			return SCRIPT_FAILS;
	return SCRIPT_OK;
}

const char *play_trim(struct statement *s)
{
	struct port *p = take_port(s);

	p->request = (struct blk_request){.op = BLK_TRIM, .len = take_number(s) * XBD_BLOCK_SIZE};
	p->is_queued = true;
	return script_await_port(p) && !p->request.result ? SCRIPT_OK : SCRIPT_FAILS;
}
