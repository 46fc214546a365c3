/* SPDX-License-Identifier: BSD-2-Clause */
/* Signatures of former users, on a disk that is a file. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "ops/host/content.h"
#include "ops/host/marker.h"
#include "ops/host/signatures.h"

#define SIZE (64 << 20)

/* The second header of LUKS 2. Newer versions of libblkid check its offset, at byte 256. */
static const char luks_backup[264] = {'S', 'K', 'U', 'L', '\xba', '\xbe', 0, 2, [261] = 0x40};

static const struct {
	const char *name, *bytes;
	size_t len;
	off_t at;
} signatures[] = {
	/* The checksums are missing, as when a store has overwritten a part. */
	{"LVM2_member", "LABELONE\1\0\0\0\0\0\0\0\0\0\0\0\40\0\0\0LVM2 001", 32, 512},
	{"isw_raid_member", "Intel Raid ISM Cfg Sig. 1.0.00", 30, SIZE - 1024},
	{"crypto_LUKS", luks_backup, sizeof(luks_backup), 4 << 20}, /* far from both ends */
};
#define SIGNATURES (sizeof(signatures) / sizeof(*signatures))

static char path[64], what[80];

static int make_disk(void)
{
	int fd;

	snprintf(path, sizeof(path), "/tmp/xbd-signatures-XXXXXX");
	fd = mkstemp(path);
	assert_int_equal(ftruncate(fd, SIZE), 0);
	return fd;
}

static void sign(int fd, size_t i)
{
	assert_int_equal(pwrite(fd, signatures[i].bytes, signatures[i].len, signatures[i].at),
			 signatures[i].len);
}

static void each_is_found_and_all_are_wiped(void **state)
{
	int fd = make_disk();

	unlink(path);
	for (size_t i = 0; i < SIGNATURES; i++) {
		sign(fd, i);
		assert_int_equal(content_find(fd, what, sizeof(what)), CONTENT_KNOWN);
		assert_string_equal(what, signatures[i].name);
		for (size_t k = 0; k < SIGNATURES; k++)
			sign(fd, k);
		assert_int_equal(signatures_wipe(fd), 0);
		assert_int_equal(content_find(fd, what, sizeof(what)), CONTENT_NONE);
	}
	close(fd);
}

static void the_disk_of_a_running_guest_is_not_wiped(void **state)
{
	struct flock lock = {.l_type = F_RDLCK, .l_start = 100, .l_len = 1};
	int fd = make_disk(), guest = open(path, O_RDONLY);

	unlink(path);
	sign(fd, 0);
	assert_int_equal(fcntl(guest, F_OFD_SETLK, &lock), 0);
	assert_int_equal(signatures_wipe(fd), -EBUSY);
	assert_int_equal(signatures_find(fd, SIGNATURES_ALL, what, sizeof(what)), 1);
	close(guest);
	close(fd);
}

static void the_marker_shows_to_others_and_hides_no_store(void **state)
{
	int fd = make_disk();

	unlink(path);
	assert_int_equal(marker_write(fd), 0);
	assert_int_equal(signatures_find(fd, SIGNATURES_ALL, what, sizeof(what)), 1);
	assert_string_equal(what, MARKER_TYPE);
	assert_int_equal(signatures_find(fd, SIGNATURES_INTACT, what, sizeof(what)), 0);
	assert_int_equal(signatures_wipe(fd), 0);
	assert_int_equal(content_find(fd, what, sizeof(what)), CONTENT_NONE);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_is_found_and_all_are_wiped),
		cmocka_unit_test(the_disk_of_a_running_guest_is_not_wiped),
		cmocka_unit_test(the_marker_shows_to_others_and_hides_no_store),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
