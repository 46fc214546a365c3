/* SPDX-License-Identifier: BSD-2-Clause */
/* An NBD server that only answers: reads get zeroes, writes go nowhere. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#include "floor.h"
#include "serve/frontend/nbd/wire.h"

#define INPUT_BYTES (256u * 1024)
#define REPLIES	    64u /* answered by one system call */
#define VOLUME_SIZE (1ull << 40)

struct server {
	int fd;
	size_t start, end; /* of what came in and was not looked at yet */
	unsigned int parts, replies;
	uint64_t requests;
	uint8_t input[INPUT_BYTES];
	uint8_t reply[REPLIES][NBD_SIMPLE_BYTES];
	struct iovec out[2 * REPLIES];
};

static uint8_t zeroes[FLOOR_REQUEST_MAX];

static void put32(uint8_t *at, uint32_t v)
{
	v = htobe32(v);
	memcpy(at, &v, sizeof(v));
}

static void put64(uint8_t *at, uint64_t v)
{
	v = htobe64(v);
	memcpy(at, &v, sizeof(v));
}

static uint32_t get32(const uint8_t *at)
{
	uint32_t v;

	memcpy(&v, at, sizeof(v));
	return be32toh(v);
}

static void send_all(int fd, struct iovec *v, unsigned int n)
{
	while (n) {
		ssize_t r = writev(fd, v, (int)n);

		if (r < 0)
			floor_fail("writev");
		for (; n && (size_t)r >= v->iov_len; v++, n--)
			r -= (ssize_t)v->iov_len;
		if (n) {
			v->iov_base = (uint8_t *)v->iov_base + r;
			v->iov_len -= (size_t)r;
		}
	}
}

static void send_replies(struct server *s)
{
	send_all(s->fd, s->out, s->parts);
	s->parts = 0;
	s->replies = 0;
}

/* The next `bytes` of the input, at least; NULL when the client has left. Answers before it waits.
 */
static const uint8_t *receive(struct server *s, size_t bytes)
{
	while (s->end - s->start < bytes) {
		ssize_t r;

		if (s->replies)
			send_replies(s);
		memmove(s->input, s->input + s->start, s->end - s->start);
		s->end -= s->start;
		s->start = 0;
		r = read(s->fd, s->input + s->end, sizeof(s->input) - s->end);
		if (r < 0)
			floor_fail("read");
		if (!r)
			return NULL;
		s->end += (size_t)r;
	}
	return s->input + s->start;
}

static int skip(struct server *s, size_t bytes)
{
	while (bytes) {
		size_t piece = bytes < INPUT_BYTES / 2 ? bytes : INPUT_BYTES / 2;

		if (!receive(s, piece))
			return 0;
		s->start += piece;
		bytes -= piece;
	}
	return 1;
}

static void answer_option(struct server *s, uint32_t option, uint32_t type, const void *data,
			  uint32_t len)
{
	uint8_t head[NBD_REP_BYTES];
	struct iovec v[2] = {{head, sizeof(head)}, {(void *)data, len}};

	put64(head, NBD_REP_MAGIC);
	put32(head + 8, option);
	put32(head + 12, type);
	put32(head + 16, len);
	send_all(s->fd, v, len ? 2 : 1);
}

/* Until the client has chosen the export; 0 when it left before. */
static int negotiate(struct server *s)
{
	uint8_t greeting[NBD_GREETING_BYTES], info[12] = {0, NBD_INFO_EXPORT};
	struct iovec v = {greeting, sizeof(greeting)};
	const uint8_t *in;

	put64(greeting, NBD_MAGIC);
	put64(greeting + 8, NBD_OPT_MAGIC);
	greeting[16] = 0;
	greeting[17] = NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES;
	send_all(s->fd, &v, 1);
	if (!skip(s, 4)) /* the client's flags */
		return 0;
	while ((in = receive(s, NBD_OPT_BYTES))) {
		uint32_t option = get32(in + 8), len = get32(in + 12);

		if (!skip(s, NBD_OPT_BYTES + (size_t)len))
			return 0;
		if (option != NBD_OPT_GO) {
			answer_option(s, option, NBD_REP_ERR_UNSUP, NULL, 0);
			continue;
		}
		put64(info + 2, VOLUME_SIZE);
		info[11] = NBD_HAS_FLAGS | NBD_SEND_FLUSH;
		answer_option(s, option, NBD_REP_INFO, info, sizeof(info));
		answer_option(s, option, NBD_REP_ACK, NULL, 0);
		return 1;
	}
	return 0;
}

static void serve(struct server *s)
{
	const uint8_t *in;

	while ((in = receive(s, NBD_REQUEST_BYTES))) {
		unsigned int type = (unsigned int)in[6] << 8 | in[7];
		uint32_t len = get32(in + 24);
		uint8_t *reply = s->reply[s->replies];

		if (get32(in) != NBD_REQUEST_MAGIC || len > FLOOR_REQUEST_MAX ||
		    type == NBD_CMD_DISC)
			return;
		put32(reply, NBD_SIMPLE_MAGIC);
		put32(reply + 4, 0);
		memcpy(reply + 8, in + 8, 8);
		if (!skip(s, NBD_REQUEST_BYTES + (type == NBD_CMD_WRITE ? (size_t)len : 0)))
			return;
		/* Skipping may have sent what was there, but not this one. */
		memmove(s->reply[s->replies], reply, NBD_SIMPLE_BYTES);
		s->out[s->parts++] = (struct iovec){s->reply[s->replies++], NBD_SIMPLE_BYTES};
		if (type == NBD_CMD_READ)
			s->out[s->parts++] = (struct iovec){zeroes, len};
		if (s->replies == REPLIES)
			send_replies(s);
		s->requests++;
	}
}

int floor_nbd(const char *path)
{
	static struct server s;
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	double start;

	if (strlen(path) >= sizeof(at.sun_path)) {
		errno = ENAMETOOLONG;
		floor_fail(path);
	}
	memcpy(at.sun_path, path, strlen(path));
	if (listener < 0 || bind(listener, (struct sockaddr *)&at, sizeof(at)) ||
	    listen(listener, 1))
		floor_fail(path);
	do { /* fio looks at the size first, by a connection of its own */
		s = (struct server){.fd = accept(listener, NULL, NULL)};
		if (s.fd < 0)
			floor_fail("accept");
		start = floor_cpu_us();
		if (negotiate(&s))
			serve(&s);
		close(s.fd);
	} while (!s.requests);
	unlink(path);
	printf("{\"us\": %.2f}\n", (floor_cpu_us() - start) / (double)s.requests);
	return 0;
}
