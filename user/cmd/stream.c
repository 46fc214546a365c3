/* SPDX-License-Identifier: BSD-2-Clause */
/* send, receive */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "cluster/pending.h"
#include "cluster/receiving.h"
#include "cluster/view_plan.h"
#include "cmd/volume_create.h"
#include "io/clock.h"
#include "stream/stream.h"

#define TERMINAL_MS 500 /* between progress reports */
#define STOP_S	    5	/* from a signal until the process ends, even if the nodes hang */
#define LOG_MS	    10000

static volatile sig_atomic_t stop;

static struct {
	struct cli *c;
	int64_t since_ms, shown_ms;
	bool is_terminal;
} progress;

static void handle_signal(int signo)
{
	if (!stop)
		alarm(STOP_S);
	stop = 1;
}

static void show_progress(struct transfer *t)
{
	const struct xbd_stream_header *h = &t->stream.header;
	int64_t now_ms = clock_now_ms();

	if (now_ms - progress.shown_ms < (progress.is_terminal ? TERMINAL_MS : LOG_MS) ||
	    cmd_opt(&progress.c->line, "quiet"))
		return;
	progress.shown_ms = now_ms;
	/* The cursor stays at the start of the line, so that other messages overwrite this one. */
	fprintf(stderr, "%s %s@%s: %s, %s/s, at %.0f %% of the volume%s",
		progress.c->line.cmd->words, t->volume, h->name, cli_size(t->stream.bytes),
		cli_size(t->stream.bytes * 1000 / (uint64_t)(now_ms - progress.since_ms)),
		100.0 * (double)t->offset / (double)h->size,
		progress.is_terminal ? "\033[K\r" : "\n");
}

static int begin_transfer(struct cli *c, struct transfer *t, const char *volume, int fd)
{
	const struct sigaction action = {.sa_handler = handle_signal};

	*t = (struct transfer){&c->cluster, volume, fd, &stop, show_progress};
	progress.c = c;
	progress.since_ms = progress.shown_ms = clock_now_ms();
	progress.is_terminal = isatty(STDERR_FILENO);
	sigaction(SIGINT, &action, NULL);
	sigaction(SIGTERM, &action, NULL);
	sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, NULL);
	if (stream_init(&t->stream))
		return cluster_fail(t->cl, -ENOMEM, "%s", t->stream.why);
	return 0;
}

static void end_transfer(struct transfer *t)
{
	if (progress.is_terminal && progress.shown_ms != progress.since_ms)
		fputs("\033[K", stderr);
	stream_free(&t->stream);
}

static double elapsed_s(void)
{
	return (double)(clock_now_ms() - progress.since_ms) / 1000;
}

/* A backup that is reported must survive a power cut. */
static int sync_output(struct cluster *cl)
{
	if (!fsync(STDOUT_FILENO) || errno == EINVAL || errno == EROFS)
		return 0;
	return cluster_fail(cl, -errno, "cannot write the stream: %s", xbd_strerror(errno));
}

int cmd_send(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	const char *from = cmd_opt(&c->line, "from");
	uint64_t start = cmd_opt_size(&c->line, "resume-at", 0);
	struct transfer t;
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
	err = begin_transfer(c, &t, volume, STDOUT_FILENO) ?: stream_send(&t, name, from, start);
	err = err ?: sync_output(&c->cluster);
	end_transfer(&t);
	if (!err && !cmd_opt(&c->line, "quiet"))
		cli_note("sent %s@%s: %s in %.1f s", volume, name, cli_size(t.stream.bytes),
			 elapsed_s());
	return cli_result(c, err);
}

/* An absent volume has received nothing, so a script can always ask. */
static int print_offset(struct cli *c, const struct nodes *nodes)
{
	struct xbd_book_receive note = {0};
	struct meta_volume v;
	int err = meta_volume_get(c->cluster.meta, c->line.arg[0], &v);

	if (err && err != -XBD_ENOTFOUND)
		return cli_fail_meta(c);
	if (!err) {
		err = receiving_read(&c->cluster, nodes, &v, &note);
		meta_volume_free(&v);
		if (err)
			return cli_fail(c, "%s", c->cluster.why);
	}
	if (c->line.json)
		return cli_json(json_pack("{s:b, s:s, s:s, s:I}", "unfinished", note.magic != 0,
					  "snapshot", note.name, "from", note.from_name, "offset",
					  (json_int_t)note.done));
	printf("%" PRIu64 "\n", (uint64_t)note.done);
	return CMD_OK;
}

static int abort_receive(struct cli *c, struct receive *r)
{
	const char *volume = r->transfer.volume;
	struct xbd_book_receive note;

	if (cli_result(c, stream_abort(r, &note)))
		return CMD_FAILED;
	if (c->line.json)
		return cli_json(
			json_pack("{s:s, s:b}", "volume", volume, "aborted", note.magic != 0));
	if (!note.magic)
		printf("volume %s has no unfinished receive\n", volume);
	else if (note.from_name[0])
		printf("volume %s is back at snapshot %s\n", volume, note.from_name);
	else
		printf("volume %s is empty again\n", volume);
	return CMD_OK;
}

static int create_volume(struct receive *r, uint64_t size, bool encrypted)
{
	return create_for_stream(progress.c, size, encrypted) ? -ECANCELED : 0;
}

static int receive_stream(struct cli *c, struct receive *r)
{
	struct transfer *t = &r->transfer;
	const struct xbd_stream_header *h = &t->stream.header;
	int err = stream_receive(r);

	end_transfer(t);
	if (err == -ECANCELED) /* by create_volume, which has printed the cause */
		return CMD_FAILED;
	if (err && r->is_unfinished)
		return cli_fail(
			c,
			"%s; volume %s serves no clients until you repeat the same send, adding "
			"--resume-at %" PRIu64 ", or run \"xbd receive %s --abort\"",
			c->cluster.why, t->volume, t->offset, t->volume);
	if (err)
		return cli_result(c, err);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s, s:s, s:I, s:b}", "volume", t->volume,
					  "snapshot", h->name, "id", cli_uuid(&h->snapshot),
					  "bytes", (json_int_t)t->stream.bytes, "repeated",
					  r->is_repeated));
	if (r->is_repeated)
		printf("volume %s already has snapshot %s\n", t->volume, h->name);
	else
		printf("received %s@%s: %s in %.1f s\n", t->volume, h->name,
		       cli_size(t->stream.bytes), elapsed_s());
	return CMD_OK;
}

int cmd_receive(struct cli *c)
{
	bool aborts = cmd_opt(&c->line, "abort"), asks = cmd_opt(&c->line, "offset");
	struct nodes nodes = {0};
	struct stepper stepper = cli_stepper(c, &nodes);
	struct receive r = {
		.stepper = &stepper, .thin = cmd_opt(&c->line, "thin"), .create = create_volume};
	int err;

	if (cli_check_name(c, c->line.arg[0], "volume name"))
		return CMD_USAGE;
	if (aborts && asks)
		return cli_usage(c, "give --abort or --offset, not both");
	if (!aborts && !asks && isatty(STDIN_FILENO))
		return cli_usage(c, "it reads the output of \"xbd send\" from a file or a pipe");
	err = cli_load_nodes(c, &nodes, false);
	if (err)
		return err;
	if (asks) {
		err = print_offset(c, &nodes);
	} else {
		pending_settle(&c->cluster, NULL);
		err = cli_result(c, begin_transfer(c, &r.transfer, c->line.arg[0], STDIN_FILENO));
		err = err ?: aborts ? abort_receive(c, &r) : receive_stream(c, &r);
		stream_free(&r.transfer.stream);
	}
	nodes_free(&nodes);
	return err;
}
