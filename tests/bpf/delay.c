/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Usage: xbd-delay TAP TAP MICROSECONDS
 *
 * A delay line for scripts/lab that needs no netem: creates two tap devices and passes each frame
 * from one to the other after the given time, in order. The devices end with the process.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define OFFLOADS    (TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6)
#define OFFLOAD_USO 0x60u /* TUN_F_USO4 | TUN_F_USO6, since Linux 6.2 */
#define FRAME_MAX   (68u << 10)
#define HELD_MAX    (256u << 20) /* bytes in one direction; further frames are dropped */
#define BATCH	    64u
#define NS	    1000000000ull

struct frame {
	struct frame *next;
	uint64_t due_ns;
	size_t len;
	uint8_t bytes[];
};

struct direction {
	int from, to;
	struct frame *first, *last;
	size_t held;
};

static uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NS + (uint64_t)t.tv_nsec;
}

/* With offloads a GSO send passes as one frame, which costs far less CPU time. */
static int open_tap(const char *name)
{
	struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR};
	int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);

	snprintf(request.ifr_name, sizeof(request.ifr_name), "%s", name);
	if (fd < 0 || ioctl(fd, TUNSETIFF, &request)) {
		fprintf(stderr, "xbd-delay: cannot create %s with /dev/net/tun: %s\n", name,
			strerror(errno));
		exit(1);
	}
	if (ioctl(fd, TUNSETOFFLOAD, OFFLOADS | OFFLOAD_USO))
		(void)ioctl(fd, TUNSETOFFLOAD, OFFLOADS);
	return fd;
}

static void receive_frames(struct direction *d, uint64_t delay_ns)
{
	static uint8_t buffer[FRAME_MAX];

	for (unsigned i = 0; i < BATCH; i++) {
		ssize_t len = read(d->from, buffer, sizeof(buffer));
		struct frame *f;

		if (len < 0 && errno != EAGAIN && errno != EINTR) {
			perror("xbd-delay: read");
			exit(1);
		}
		if (len <= 0)
			return;
		f = d->held < HELD_MAX ? malloc(sizeof(*f) + (size_t)len) : NULL;
		if (!f)
			continue;
		*f = (struct frame){.due_ns = now_ns() + delay_ns, .len = (size_t)len};
		memcpy(f->bytes, buffer, f->len);
		*(d->first ? &d->last->next : &d->first) = f;
		d->last = f;
		d->held += f->len;
	}
}

/* Returns when the next frame is due; UINT64_MAX = there is none. */
static uint64_t send_due_frames(struct direction *d)
{
	for (unsigned i = 0; i < BATCH && d->first && d->first->due_ns <= now_ns(); i++) {
		struct frame *f = d->first;

		/* a device that is down loses the frame */
		if (write(d->to, f->bytes, f->len) < 0 && errno != EIO)
			perror("xbd-delay: write");
		d->first = f->next;
		d->held -= f->len;
		free(f);
	}
	return d->first ? d->first->due_ns : UINT64_MAX;
}

static void forward(struct direction *d, uint64_t delay_ns)
{
	struct pollfd taps[2] = {{d[0].from, POLLIN, 0}, {d[1].from, POLLIN, 0}};
	uint64_t there = send_due_frames(&d[0]), back = send_due_frames(&d[1]);
	uint64_t due = there < back ? there : back, now = now_ns();
	uint64_t wait = due > now ? due - now : 0;
	struct timespec timeout = {(time_t)(wait / NS), (long)(wait % NS)};

	(void)ppoll(taps, 2, due == UINT64_MAX ? NULL : &timeout, NULL);
	for (unsigned i = 0; i < 2; i++)
		if (taps[i].revents)
			receive_frames(&d[i], delay_ns);
}

int main(int argc, char **argv)
{
	static struct direction d[2];
	char *end = NULL;
	uint64_t delay_ns = argc == 4 ? strtoull(argv[3], &end, 10) * 1000 : 0;

	if (!end || *end || end == argv[3]) {
		fputs("usage: xbd-delay TAP TAP MICROSECONDS\n", stderr);
		return 2;
	}
	d[0].from = d[1].to = open_tap(argv[1]);
	d[1].from = d[0].to = open_tap(argv[2]);
	puts("ready");
	fflush(stdout);
	for (;;)
		forward(d, delay_ns);
}
