/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A note at the begin of a volume, by libxbd.
 *
 *	cc note.c $(pkg-config --cflags --libs libxbd) -o note
 *	./note vol0 "this one is for the tests"    writes it: what was there is lost
 *	./note vol0                                shows it
 */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include <xbd/xbd.h>

#define NOTE_BYTES 4096

struct request {
	bool ended;
	int result;
};

static void handle_end(void *arg, int result)
{
	struct request *r = arg;

	r->result = result;
	r->ended = true;
}

/* Requests run side by side if several are started before this. */
static int wait_for(struct xbd_volume *v, struct request *r)
{
	while (!r->ended) {
		int n = xbd_run(v, -1);

		if (n < 0)
			return n;
	}
	return r->result;
}

static void print_line(void *arg, enum xbd_log_level level, const char *text)
{
	if (level == XBD_LOG_WARNING)
		fprintf(stderr, "%s\n", text);
}

static int write_note(struct xbd_volume *v, const char *text)
{
	static char note[NOTE_BYTES];
	struct request r = {0};
	int err;

	snprintf(note, sizeof(note), "%s", text);
	err = xbd_write(v, note, sizeof(note), 0, handle_end, &r);
	return err ? err : wait_for(v, &r);
}

static int show_note(struct xbd_volume *v)
{
	static char note[NOTE_BYTES + 1];
	struct request r = {0};
	int err = xbd_read(v, note, NOTE_BYTES, 0, handle_end, &r);

	if (!err)
		err = wait_for(v, &r);
	if (!err)
		puts(note);
	return err;
}

int main(int argc, char **argv)
{
	struct xbd_volume *v = xbd_new();
	int err;

	if (!v || argc < 2 || argc > 3) {
		fprintf(stderr, "usage: %s VOLUME [TEXT]\n", argv[0]);
		return 2;
	}
	xbd_set_log(v, print_line, NULL);
	err = xbd_open(v, argv[1], argc == 2 ? XBD_READ_ONLY : 0);
	if (err) {
		fprintf(stderr, "%s\n", xbd_why(v));
	} else {
		err = argc == 3 ? write_note(v, argv[2]) : show_note(v);
		if (err)
			fprintf(stderr, "%s: %s\n", argv[1], xbd_strerror(err));
	}
	xbd_close(v);
	return err ? 1 : 0;
}
