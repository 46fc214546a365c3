/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Writes and reads a volume through the library, and checks every byte: places of 16 KiB, each with
 * at most one request at a time, so that the program knows what a read has to return.
 *
 * Usage: load CONFIG VOLUME SECONDS [KEY=VALUE...]
 * SIGTERM ends it early. Ends with one line: "checked N reads, M writes", or "fenced" when
 * another host has the volume.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "user.h"

#define PLACES 1024u
#define BYTES  16384u
#define DEPTH  32u

struct place {
	uint32_t version; /* of the last write that has ended; 0 = none */
	bool busy;
};

struct slot {
	unsigned place;
	bool write;
	uint32_t from, len; /* of a read, within the place */
	uint8_t buffer[BYTES];
};

static struct place places[PLACES];
static struct slot slots[DEPTH];
static struct xbd_volume *volume;
static unsigned under_way;
static unsigned long long reads, writes;
static uint64_t random_state = 88172645463325252ull;
static int error;
static bool ending;
static volatile sig_atomic_t terminated;

static uint32_t next_random(uint32_t below)
{
	random_state ^= random_state << 13;
	random_state ^= random_state >> 7;
	random_state ^= random_state << 17;
	return (uint32_t)(random_state >> 32) % below;
}

static uint8_t byte_of(unsigned place, uint32_t version, uint32_t at)
{
	uint32_t x = (place * 2654435761u) ^ (version * 40503u) ^ (at / 4 * 97u);

	return version ? (uint8_t)(x >> (at % 4 * 8)) : 0;
}

static void start(struct slot *s);

static void handle_end(void *arg, int result)
{
	struct slot *s = arg;
	struct place *p = &places[s->place];

	under_way--;
	p->busy = false;
	if (result) {
		error = error ? error : result;
		return;
	}
	if (s->write) {
		p->version++;
		writes++;
	} else {
		for (uint32_t i = 0; i < s->len; i++) {
			if (s->buffer[i] == byte_of(s->place, p->version, s->from + i))
				continue;
			printf("byte %u of place %u is not that of version %u\n", s->from + i,
			       s->place, p->version);
			exit(1);
		}
		reads++;
	}
	if (!ending && !error)
		start(s);
}

static void start(struct slot *s)
{
	uint64_t at;
	int err;

	do
		s->place = next_random(PLACES);
	while (places[s->place].busy);
	places[s->place].busy = true;
	s->write = next_random(2);
	s->from = s->write ? 0 : next_random(BYTES);
	s->len = s->write ? BYTES : 1 + next_random(BYTES - s->from);
	at = (uint64_t)s->place * BYTES + s->from;
	for (uint32_t i = 0; s->write && i < BYTES; i++)
		s->buffer[i] = byte_of(s->place, places[s->place].version + 1, i);
	err = s->write ? xbd_write(volume, s->buffer, s->len, at, handle_end, s)
		       : xbd_read(volume, s->buffer, s->len, at, handle_end, s);
	if (err)
		error = err;
	else
		under_way++;
}

static int set_all(char **settings)
{
	int err = 0;

	for (; *settings && !err; settings++) {
		char *value = strchr(*settings, '=');

		if (!value)
			return -EINVAL;
		*value = 0;
		err = xbd_set(volume, *settings, value + 1);
	}
	return err;
}

/* What an earlier run has left. */
static int clear_places(void)
{
	struct end e = {0};
	int err = xbd_write_zeroes(volume, (uint64_t)PLACES * BYTES, 0, 0, note_end, &e);

	return err ? err : wait_for(volume, &e, 1);
}

static void print_line(void *arg, enum xbd_log_level level, const char *text)
{
	fprintf(stderr, "%s\n", text);
}

static void handle_term(int signal)
{
	terminated = 1;
}

int main(int argc, char **argv)
{
	struct timespec ts;
	time_t until;

	if (argc < 4)
		return 2;
	signal(SIGTERM, handle_term);
	volume = xbd_new();
	xbd_set_log(volume, print_line, NULL);
	if (xbd_configure(volume, argv[1]) || set_all(argv + 4) || xbd_open(volume, argv[2], 0)) {
		fprintf(stderr, "%s\n", xbd_why(volume));
		return 1;
	}
	error = clear_places();
	clock_gettime(CLOCK_MONOTONIC, &ts);
	until = ts.tv_sec + strtol(argv[3], NULL, 10);
	for (unsigned i = 0; i < DEPTH && !error; i++)
		start(&slots[i]);
	puts("begun");
	fflush(stdout);
	while (under_way) {
		int n = xbd_run(volume, 1000);

		if (n < 0)
			return 1;
		clock_gettime(CLOCK_MONOTONIC, &ts);
		ending = terminated || ts.tv_sec >= until;
	}
	xbd_close(volume);
	if (error == -XBD_EFENCED)
		puts("fenced");
	else if (error)
		printf("failed: %s\n", xbd_strerror(error));
	else
		printf("checked %llu reads, %llu writes\n", reads, writes);
	return error ? 1 : 0;
}
