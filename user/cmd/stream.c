/* SPDX-License-Identifier: BSD-2-Clause */
/* send, receive */
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container.h"
#include "base/minmax.h"
#include "control/query/view_plan.h"
#include "cmd/volume.h"
#include "sys/io/clock.h"
#include "control/query/service.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"
#include "cmd/stdout.h"

#define TERMINAL_MS 500 /* between progress reports */
#define LOG_MS	    10000

struct progress {
	struct receive r; /* a send uses only its transfer */
	struct cli *c;
	int64_t since_ms, shown_ms;
	bool is_terminal, is_quiet;
};

static int show_progress(struct transfer *t)
{
	const struct xbd_stream_header *h = &t->stream.header;
	struct progress *p = container_of(t, struct progress, r.transfer);
	int64_t now_ms = clock_now_ms();

	if (now_ms - p->shown_ms < (p->is_terminal ? TERMINAL_MS : LOG_MS) || p->is_quiet ||
	    !t->stream.bytes)
		return 0;
	p->shown_ms = now_ms;
	/* The cursor stays at the start of the line, so that other messages overwrite this one. */
	fprintf(stderr, "%s %s@%s: %s, %s/s, at %.0f %% of the volume%s", p->c->line.cmd->words,
		t->volume, h->name, SIZE_TEXT(t->stream.bytes),
		SIZE_TEXT(t->stream.bytes * 1000 / (uint64_t)(now_ms - p->since_ms)),
		100.0 * (double)t->offset / (double)h->size, p->is_terminal ? "\033[K\r" : "\n");
	return 0;
}

static int begin_transfer(struct progress *p, const char *volume, int fd)
{
	struct transfer *t = &p->r.transfer;

	*t = (struct transfer){&p->c->cluster, volume, fd, show_progress,
			       .force = cmd_opt(&p->c->line, "force")};
	p->since_ms = p->shown_ms = clock_now_ms();
	p->is_terminal = isatty(STDERR_FILENO);
	p->is_quiet |= cmd_opt(&p->c->line, "quiet") != NULL;
	process_catch_stop();
	return stream_init(&t->stream) ? cluster_fail(t->cl, -ENOMEM, "%s", t->stream.why) : 0;
}

/* Returns the seconds that it took. */
static double end_transfer(struct progress *p)
{
	if (p->is_terminal && p->shown_ms != p->since_ms)
		fputs("\033[K", stderr);
	stream_free(&p->r.transfer.stream);
	return (double)(clock_now_ms() - p->since_ms) / 1000;
}

/* A backup that is reported must survive a power cut. */
static int sync_output(struct cluster *cl)
{
	int err = file_sync(STDOUT_FILENO) ?: stdout_end();

	return err ? FILE_FAIL(cl->why, err, "write", "the stream") : 0;
}

int cmd_send(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	const char *from = cmd_opt(&c->line, "from");
	uint64_t start = cmd_opt_size(&c->line, "resume-at", 0);
	struct progress p = {.c = c};
	struct transfer *t = &p.r.transfer;
	double seconds;
	int err = view_plan_parse(&c->cluster, c->line.arg[0], volume, name);

	if (err <= 0)
		return cli_usage(c, "%s", err ? c->cluster.why : "name a snapshot as VOLUME@NAME");
	if (from && !strncmp(from, c->line.arg[0], strlen(volume) + 1))
		from += strlen(volume) + 1;
	if (from && cli_check_name(c, from, "--from: snapshot name"))
		return CMD_USAGE;
	if (start % XBD_BLOCK_SIZE)
		return cli_usage(c, "--resume-at: must be a multiple of 4 KiB");
	if (isatty(STDOUT_FILENO))
		return cli_usage(c, "the stream is binary: redirect it to a file or a pipe");
	if (stdout_is_shared_with(STDERR_FILENO)) { /* as by nohup: notes would damage the stream */
		if (cmd_opt(&c->line, "lost-as-zeroes"))
			return cli_usage(c, "--lost-as-zeroes: redirect standard error to another "
					    "file than the stream");
		p.is_quiet = true;
		c->cluster.note = NULL;
	}
	err = begin_transfer(&p, volume, STDOUT_FILENO);
	t->zeroes_lost = cmd_opt(&c->line, "lost-as-zeroes");
	err = err ?: stream_send(t, name, from, start);
	err = err ?: sync_output(&c->cluster);
	seconds = end_transfer(&p);
	if (t->zeroes_lost && t->lost.n)
		cli_note("%s@%s: sent zeroes for the lost %s", volume, name, RANGES_TEXT(&t->lost));
	if (!err && !p.is_quiet)
		cli_note("sent %s@%s: %s in %.1f s", volume, name, SIZE_TEXT(t->stream.bytes),
			 seconds);
	return cli_result(c, err);
}

/* An absent volume has received nothing, so a script can always ask. */
int cmd_receive_offset(struct cli *c)
{
	struct xbd_book_receive note = {0};
	int err;

	if (cli_check_name(c, c->line.arg[0], "volume name"))
		return CMD_USAGE;
	err = stream_read_note(&c->cluster, c->line.arg[0], &note);
	if (err && (err != -XBD_ENOTFOUND || !c->cluster.meta))
		return cli_result(c, err);
	cli_print(c, "%" PRIu64 "\n", (uint64_t)note.done);
	return cli_pack(c, "{s:b, s:s, s:s, s:I}", "unfinished", note.magic != 0, "snapshot",
			note.name, "from", note.from_name, "offset", (json_int_t)note.done);
}

int cmd_receive_abort(struct cli *c)
{
	const char *volume = c->line.arg[0];
	struct receive r = {.transfer = {&c->cluster, volume, .force = cmd_opt(&c->line, "force")}};
	struct xbd_book_receive note;

	if (cli_check_name(c, volume, "volume name"))
		return CMD_USAGE;
	process_catch_stop();
	if (cli_result(c, stream_abort(&r, &note)))
		return CMD_FAILED;
	c->cluster.has_changed = note.magic;
	if (!note.magic)
		cli_print(c, "volume %s has no unfinished receive\n", volume);
	else if (note.from_name[0])
		cli_print(c, "volume %s is back at snapshot %s\n", volume, note.from_name);
	else
		cli_print(c, "volume %s is empty again\n", volume);
	return cli_pack(c, "{s:s, s:b}", "volume", volume, "aborted", note.magic != 0);
}

static int receive_stream(struct cli *c, struct progress *p)
{
	struct receive *r = &p->r;
	struct transfer *t = &r->transfer;
	const struct xbd_stream_header *h = &t->stream.header;
	int err = begin_transfer(p, c->line.arg[0], STDIN_FILENO) ?: stream_receive(r);
	double seconds = end_transfer(p);

	if (err && r->is_unfinished)
		cluster_fail(
			t->cl, err,
			"%s; volume %s serves no clients until you repeat the same send, adding "
			"--resume-at %" PRIu64 ", or run \"xbd receive abort %s\"",
			c->cluster.why, t->volume, t->offset, t->volume);
	if (err)
		return cli_result(c, err);
	(void)service_offers(&c->cluster, t->volume); /* the next command may use its socket */
	c->cluster.has_changed = !r->is_repeated;
	if (r->is_repeated)
		cli_print(c, "volume %s already has snapshot %s\n", t->volume, h->name);
	else
		cli_print(c, "received %s@%s: %s in %.1f s\n", t->volume, h->name,
			  SIZE_TEXT(t->stream.bytes), seconds);
	return cli_pack(c, "{s:s, s:s, s:s, s:I, s:b}", "volume", t->volume, "snapshot", h->name,
			"id", UUID_TEXT(&h->snapshot), "bytes", (json_int_t)t->stream.bytes,
			"repeated", r->is_repeated);
}

int cmd_receive(struct cli *c)
{
	struct progress p = {.c = c};
	int err = create_read_request(c, c->line.arg[0], &p.r.request);
	struct stat input;

	if (err)
		return err;
	if (isatty(STDIN_FILENO))
		return cli_usage(c, "it reads the output of \"xbd send\" from a file or a pipe");
	if (!fstatat(STDIN_FILENO, "", &input, AT_EMPTY_PATH) && S_ISREG(input.st_mode))
		p.r.input_bytes = (uint64_t)input.st_size -
				  min_u64((uint64_t)input.st_size,
					  (uint64_t)lseek(STDIN_FILENO, 0, SEEK_CUR));
	return receive_stream(c, &p);
}
