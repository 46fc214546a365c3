/* SPDX-License-Identifier: BSD-2-Clause */
/* Descriptors reach another process whole, or are closed. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/io/parcel.h"

#define MANY 300 /* more than one message takes */

/* *reader sees the end of its stream once no copy of the parcel's descriptors is left. */
static struct parcel *make_parcel(int *reader)
{
	struct parcel *p = parcel_new(json_object());
	int ends[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	json_object_set_new(p->state, "none", parcel_add_fd(p, -1));
	for (unsigned i = 0; i < MANY; i++)
		json_object_set_new(p->state, "last", parcel_add_fd(p, ends[1]));
	close(ends[1]);
	*reader = ends[0];
	return p;
}

static ssize_t read_byte(int fd)
{
	return read(fd, &(char){0}, 1);
}

static void a_parcel_outlives_its_sender(void **state)
{
	int channel[2], reader, fd;
	struct parcel *p = make_parcel(&reader);

	assert_int_equal(parcel_open_channel(channel), 0);
	assert_int_equal(parcel_send(channel[0], p), 0);
	parcel_free(p);
	close(channel[0]);
	assert_int_equal(parcel_receive(channel[1], &p), 0);
	assert_int_equal(p->nfds, MANY);
	assert_int_equal(parcel_get_fd(p, p->state, "none"), -1);
	assert_int_equal(parcel_get_fd(p, p->state, "missing"), -1);
	fd = parcel_take_fd(p, p->state, "last");
	parcel_free(p);
	assert_int_equal(write(fd, "x", 1), 1);
	close(fd);
	assert_int_equal(read_byte(reader), 1);
	assert_int_equal(read_byte(reader), 0);
	assert_int_equal(parcel_receive(channel[1], &p), -EPIPE);
	close(channel[1]);
	close(reader);
}

static void closing_a_channel_closes_what_waits_in_it(void **state)
{
	int channel[2], reader;
	struct parcel *p = make_parcel(&reader);

	assert_int_equal(parcel_open_channel(channel), 0);
	assert_int_equal(parcel_send(channel[0], p), 0);
	close(channel[1]);
	assert_int_equal(parcel_send(channel[0], p), -EPIPE);
	parcel_free(p);
	assert_int_equal(read_byte(reader), 0);
	close(channel[0]);
	close(reader);
}

static void a_parcel_without_all_descriptors_is_lost_as_a_whole(void **state)
{
	int channel[2], reader;
	struct parcel *p = make_parcel(&reader);
	struct rlimit before;

	assert_int_equal(parcel_open_channel(channel), 0);
	assert_int_equal(parcel_send(channel[0], p), 0);
	parcel_free(p);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){MANY - 20, before.rlim_max}), 0);
	assert_int_equal(parcel_receive(channel[1], &p), -EBADMSG);
	assert_int_equal(read_byte(reader), 0);
	close(reader);
	p = make_parcel(&reader);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	assert_int_equal(parcel_send(channel[0], p), -EMFILE);
	parcel_free(p);
	assert_int_equal(parcel_receive(channel[1], &p), -EAGAIN);
	close(channel[0]);
	close(channel[1]);
	close(reader);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_parcel_outlives_its_sender),
		cmocka_unit_test(closing_a_channel_closes_what_waits_in_it),
		cmocka_unit_test(a_parcel_without_all_descriptors_is_lost_as_a_whole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
