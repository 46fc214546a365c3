/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Calls every function of libxbd up to symbol version XBD_0.ABI_MINOR and prints the results,
 * constants and structure layouts. The output is the same with every later header and library, so
 * this file uses nothing newer.
 *
 * Usage: interface CONFIG VOLUME
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "user.h"

#ifndef ABI_MINOR
#define ABI_MINOR 2
#endif

#define BLOCK ((size_t)4096)

#define SHOW(value) printf("%s = %lld\n", #value, (long long)(value))
#define SHOW_FIELD(type, field)                                                                    \
	printf("%s.%s: %zu bytes at %zu\n", #type, #field, sizeof(((struct type *)0)->field),      \
	       offsetof(struct type, field))

static void show_layouts(void)
{
	SHOW(sizeof(struct xbd_limits));
	SHOW_FIELD(xbd_limits, size);
	SHOW_FIELD(xbd_limits, block_size);
	SHOW_FIELD(xbd_limits, length_max);
	SHOW_FIELD(xbd_limits, requests_max);
	SHOW(sizeof(struct xbd_health));
	SHOW_FIELD(xbd_health, phase);
	SHOW_FIELD(xbd_health, requests);
	SHOW_FIELD(xbd_health, replicas);
	SHOW_FIELD(xbd_health, replicas_down);
	SHOW_FIELD(xbd_health, bpf);
	SHOW_FIELD(xbd_health, bpf_why);
}

static void show_constants(void)
{
	static const int constants[] = {
		XBD_LOG_INFO,  XBD_LOG_WARNING, XBD_READ_ONLY, XBD_KEEP_SPACE, XBD_OPENING,
		XBD_SERVING,   XBD_SUSPENDED,	XBD_FENCED,    XBD_BPF_COPIES, XBD_BPF_ACKS,
		XBD_EFENCED,   XBD_ENOQUORUM,	XBD_ECORRUPT,  XBD_EFORMAT,    XBD_EINUSE,
		XBD_ETOOSMALL, XBD_EFAILED,	XBD_EEXISTS,   XBD_ENOTFOUND,  XBD_ECLOSED,
		XBD_ESTALE,    XBD_ECONFIG};

	for (size_t i = 0; i < sizeof(constants) / sizeof(constants[0]); i++)
		printf("constant %zu = %d\n", i, constants[i]);
	SHOW(strlen(xbd_strerror(-XBD_EFENCED)) > 0);
}

static void discard_line(void *arg, enum xbd_log_level level, const char *text)
{
}

static void show_state(struct xbd_volume *v)
{
	/* The guards show a library that writes past the released size of a structure. */
	struct {
		struct xbd_limits limits;
		uint64_t guard1;
		struct xbd_health health;
		uint32_t guard2;
	} s;

	memset(&s, 0x55, sizeof(s));
	xbd_get_health(v, &s.health);
	xbd_get_limits(v, &s.limits);
	SHOW(s.limits.size);
	SHOW(s.limits.block_size);
	SHOW(s.limits.length_max >= 256 * BLOCK);
	SHOW(s.limits.requests_max >= 256);
	SHOW(s.health.phase == XBD_SERVING || s.health.phase == XBD_SUSPENDED);
	SHOW(s.health.requests);
	SHOW(s.health.replicas);
	SHOW(s.guard1);
	SHOW(s.guard2);
}

static int poll_for(struct xbd_volume *v, struct end *e, unsigned n)
{
	struct pollfd p = {.fd = xbd_fd(v), .events = POLLIN};

	while (xbd_run(v, 0) >= 0 && e->ended < n)
		if (poll(&p, 1, 60000) != 1)
			return -ETIMEDOUT;
	return e->ended == n ? e->result : -EIO;
}

static void show_requests(struct xbd_volume *v, uint64_t size)
{
	static char data[4 * BLOCK];
	struct end e = {0};

	memset(data, 7, sizeof(data));
	SHOW(write_now(v, data, sizeof(data), 0));
	SHOW(xbd_write(v, data, 1, size, NULL, NULL));
	SHOW(xbd_trim(v, BLOCK, BLOCK, note_end, &e));
	SHOW(xbd_write_zeroes(v, BLOCK, 2 * BLOCK, XBD_KEEP_SPACE, note_end, &e));
	SHOW(xbd_flush(v, note_end, &e));
	SHOW(poll_for(v, &e, 3));
	memset(data, 1, sizeof(data));
	SHOW(read_now(v, data, sizeof(data), 0));
	for (size_t i = 0; i < 4; i++)
		SHOW(data[i * BLOCK]);
}

/* Follows show_requests, which leaves data in the first block. */
static void show_vectors_and_extents(struct xbd_volume *v)
{
#if ABI_MINOR >= 2
	char out[] = "abc", in[4] = "";
	const struct iovec from[] = {{out + 1, 2}, {out, 1}}, to[] = {{in, 1}, {in + 1, 2}};
	struct xbd_extent extent = {0};
	struct end e = {0};
	size_t count = 1;

	SHOW(sizeof(struct xbd_extent));
	SHOW_FIELD(xbd_extent, length);
	SHOW_FIELD(xbd_extent, flags);
	SHOW(XBD_EXTENT_HOLE);
	SHOW(XBD_EXTENT_ZERO);
	xbd_set_resize(v, NULL, NULL);
	SHOW(xbd_writev(v, from, 2, 8, note_end, &e));
	SHOW(poll_for(v, &e, 1));
	SHOW(xbd_readv(v, to, 2, 8, note_end, &e));
	SHOW(xbd_get_extents(v, &extent, &count, BLOCK, 0, note_end, &e));
	SHOW(poll_for(v, &e, 3));
	SHOW(strcmp(in, "bca"));
	SHOW(count);
	SHOW(extent.length);
	SHOW(extent.flags);
#endif
}

static struct xbd_volume *configure(const char *path)
{
	struct xbd_volume *v = xbd_new();

	xbd_set_log(v, discard_line, NULL);
	SHOW(xbd_configure(v, path));
	SHOW(xbd_set(v, "export.transport", "udp"));
	return v;
}

int main(int argc, char **argv)
{
	struct xbd_volume *v;
	uint64_t size = 0;
	char byte = 0;

	if (argc != 3)
		return 2;
	show_layouts();
	show_constants();
	v = configure(argv[1]);
	SHOW(xbd_set(v, "no.such_setting", "1"));
	SHOW(xbd_look_up(v, "no-such-volume", &size));
	SHOW(strlen(xbd_why(v)) > 0);
	SHOW(xbd_look_up(v, argv[2], &size));
	if (xbd_open(v, argv[2], 0))
		return fprintf(stderr, "%s\n", xbd_why(v)), 1;
	show_requests(v, size);
	show_vectors_and_extents(v);
	show_state(v);
	xbd_close(v);

	v = configure(argv[1]);
	if (xbd_open(v, argv[2], XBD_READ_ONLY))
		return fprintf(stderr, "%s\n", xbd_why(v)), 1;
	SHOW(xbd_write(v, &byte, 1, 0, NULL, NULL));
	SHOW(read_now(v, &byte, 1, 0));
	SHOW(byte);
	xbd_close(v);
	return byte == 7 ? 0 : 1;
}
