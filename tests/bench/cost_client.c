/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The NBD client of scripts/bench cost --idle: cost_client RUN_DIR IDLE r|w,BYTES,DEPTH,REQUESTS...
 * It connects to vol0 and to the idle volumes idle1 to idleIDLE, and fills vol0. Then each workload
 * runs on vol0 between two marks, and at last nothing does for IDLE_MS.
 *
 * It waits only in poll(), which passes the token on.
 */
#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cost_workload.h"
#include "lockstep.h"

#define IDLE_MS	   20000 /* twice the period of an idle volume's probes */
#define SETTLE_MS  5000	 /* a volume is idle after 3 s */
#define OPEN_MS	   120000
#define TIMEOUT_MS 10000

struct __attribute__((packed)) request {
	uint32_t magic;
	uint16_t flags, is_write;
	uint64_t cookie, offset;
	uint32_t length;
};

static char data[LARGE];

static void transfer(int fd, short direction, void *buffer, size_t bytes)
{
	for (char *at = buffer, *end = at + bytes; at < end;) {
		ssize_t n = direction == POLLIN ? recv(fd, at, (size_t)(end - at), 0)
						: send(fd, at, (size_t)(end - at), MSG_NOSIGNAL);

		if (n > 0)
			at += n;
		else if (!n || errno != EAGAIN)
			errx(1, "the export has closed the connection");
		else if (poll(&(struct pollfd){fd, direction}, 1, TIMEOUT_MS) <= 0)
			errx(1, "the export does not respond");
	}
}

/* Threads open the volumes in real time, so the virtual clock must not run ahead. */
static void wait_in_real_time(unsigned *ms_left, const char *path)
{
	if (!--*ms_left)
		errx(1, "%s is not served", path);
	usleep(1000);
	poll(NULL, 0, 1);
}

static int connect_volume(const char *dir, const char *prefix, unsigned number)
{
	/* Fixed newstyle without zeroes, and NBD_OPT_EXPORT_NAME with the default name. */
	char hello[20] = "\0\0\0\3IHAVEOPT\0\0\0\1";
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct sockaddr_un to = {AF_UNIX};
	unsigned ms_left = OPEN_MS;

	if (fd < 0)
		err(1, "socket");
	snprintf(to.sun_path, sizeof(to.sun_path), "%s/%s%u.nbd", dir, prefix, number);
	while (connect(fd, (struct sockaddr *)&to, sizeof(to)))
		wait_in_real_time(&ms_left, to.sun_path);
	while (poll(&(struct pollfd){fd, POLLIN}, 1, 0) <= 0)
		wait_in_real_time(&ms_left, to.sun_path);
	transfer(fd, POLLIN, data, 18);
	transfer(fd, POLLOUT, hello, sizeof(hello));
	transfer(fd, POLLIN, data, 10);
	return fd;
}

static void submit(int fd, const struct workload *w)
{
	struct request r = {.magic = htobe32(0x25609513),
			    .is_write = htobe16(w->kind == 'w'),
			    .offset = htobe64(next_offset(w)),
			    .length = htobe32(w->bytes)};

	transfer(fd, POLLOUT, &r, sizeof(r));
	if (r.is_write)
		transfer(fd, POLLOUT, data, w->bytes);
}

static void run(int fd, const struct workload *w, unsigned requests)
{
	for (unsigned issued = 0, done = 0; done < requests; done++) {
		uint32_t reply[4];

		for (; issued < requests && issued - done < w->depth; issued++)
			submit(fd, w);
		transfer(fd, POLLIN, reply, sizeof(reply));
		if (reply[1])
			errx(1, "a request has failed with error %u", be32toh(reply[1]));
		if (w->kind == 'r')
			transfer(fd, POLLIN, data, w->bytes);
	}
}

int main(int argc, char **argv)
{
	struct workload w = {.kind = 'w', .bytes = LARGE, .depth = 8};
	int fd;

	if (argc < 4)
		errx(2, "usage: cost_client RUN_DIR IDLE r|w,BYTES,DEPTH,REQUESTS...");
	fd = connect_volume(argv[1], "vol", 0);
	for (unsigned n = 1; n <= strtoul(argv[2], NULL, 10); n++)
		(void)connect_volume(argv[1], "idle", n);
	poll(NULL, 0, SETTLE_MS);
	memset(data, 0x5a, sizeof(data));
	run(fd, &w, AREA / LARGE);
	for (int i = 3; i < argc; i++) {
		w = parse_workload(argv[i]);
		run(fd, &w, w.requests / 4); /* windows and estimates adapt */
		lockstep_mark();
		run(fd, &w, w.requests);
		lockstep_mark();
	}
	poll(NULL, 0, SETTLE_MS);
	lockstep_mark();
	poll(NULL, 0, IDLE_MS);
	lockstep_mark();
	return 0;
}
