/* SPDX-License-Identifier: BSD-2-Clause */
/* Devices of volumes among all block devices, in a copy of what /sys/block looks like. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "serve/device/device.h"
#include "serve/device/ublk_control.h"

static char sys[] = "/tmp/xbd-device.XXXXXX";

static void put(const char *device, const char *file, const char *text)
{
	char path[256];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", sys, device);
	mkdir(path, 0755);
	snprintf(path, sizeof(path), "%s/%s/%s", sys, device, file);
	f = fopen(path, "w");
	assert_non_null(f);
	fputs(text, f);
	assert_int_equal(fclose(f), 0);
}

static int setup(void **state)
{
	char long_name[XBD_NAME_MAX + 32];

	if (!mkdtemp(sys))
		return -1;
	put("nbd0", "size", "0\n"); /* not connected */
	put("nbd1", "backend", "somebody else's\n");
	put("nbd2", "backend", "xbd:vol0:0123456789abcdef\n");
	put("nbd2", "size", "2048\n");
	put("nbd2", "ro", "0\n");
	put("nbd10", "backend", "xbd:vol00:1\n");
	put("nbd10", "size", "8\n");
	put("nbd10", "ro", "1\n");
	put("nbd3", "backend", "xbd:no-line\n");
	put("nbd4", "backend", "xbd::1\n");
	put("sda", "backend", "xbd:vol0:1\n");
	put("nbd2p1", "backend", "xbd:vol0:1\n");
	snprintf(long_name, sizeof(long_name), "xbd:%065d:1\n", 0);
	put("nbd5", "backend", long_name);
	return 0;
}

static int take_away(const char *path, const struct stat *st, int type, struct FTW *where)
{
	return remove(path);
}

static int teardown(void **state)
{
	return nftw(sys, take_away, 8, FTW_DEPTH | FTW_PHYS);
}

static void only_devices_of_volumes_are_listed(void **state)
{
	struct mapped_device d[4];

	assert_int_equal(device_list_in(sys, sys, NULL, d, 4), 2);
	assert_int_equal(d[0].index, 2);
	assert_string_equal(d[0].volume, "vol0");
	assert_string_equal(d[0].backend, "xbd:vol0:0123456789abcdef");
	assert_int_equal(d[0].size, 1 << 20);
	assert_false(d[0].read_only);
	assert_int_equal(d[1].index, 10);
	assert_string_equal(d[1].volume, "vol00");
	assert_true(d[1].read_only);
}

static void a_volume_has_its_own_device_only(void **state)
{
	struct mapped_device d;

	assert_int_equal(device_list_in(sys, sys, "vol0", &d, 1), 1);
	assert_int_equal(d.index, 2);
	assert_int_equal(device_list_in(sys, sys, "vol", &d, 1), 0);
	assert_int_equal(device_list_in("/nowhere", "/nowhere", NULL, &d, 1), 0);
}

static void a_ublk_device_is_listed_until_its_number_is_reused(void **state)
{
	char path[256], old[256];
	struct mapped_device d;

	put(".", "ublkc3", "");
	put("ublkb3", "size", "16\n");
	put("xbd", ".ublk4", "xbd:vol4:1:12345\n");
	assert_int_equal(ublk_device_record(sys, 3, "xbd:vol3:00000000000000ab"), 0);
	assert_int_equal(device_list_in(sys, sys, "vol4", &d, 1), 0);
	assert_int_equal(device_list_in(sys, sys, "vol3", &d, 1), 1);
	assert_true(d.is_ublk);
	assert_string_equal(d.name, "ublkb3");
	assert_string_equal(d.backend, "xbd:vol3:00000000000000ab");
	assert_int_equal(d.size, 8192);

	snprintf(path, sizeof(path), "%s/ublkc3", sys);
	snprintf(old, sizeof(old), "%s/old", sys);
	assert_int_equal(rename(path, old), 0);
	put(".", "ublkc3", "");
	assert_int_equal(device_list_in(sys, sys, "vol3", &d, 1), 0);
}

static void ublk_is_safe_only_on_fixed_kernels(void **state)
{
	assert_false(ublk_recovers_safely("6.6.120"));
	assert_false(ublk_recovers_safely("6.8.12-15-pve"));
	assert_false(ublk_recovers_safely("6.12.0-211.el10.x86_64"));
	assert_false(ublk_recovers_safely("6.12.38+deb13-amd64"));
	assert_false(ublk_recovers_safely("6.12.113+deb13-amd64"));
	assert_true(ublk_recovers_safely("6.12.114+deb13-amd64"));
	assert_false(ublk_recovers_safely("6.13.0"));
	assert_false(ublk_recovers_safely("6.14.0-37-generic"));
	assert_true(ublk_recovers_safely("6.15.0"));
	assert_true(ublk_recovers_safely("7.0.2-1-pve"));
}

static void patience_is_written_in_ms(void **state)
{
	char path[256], text[16] = "";
	FILE *f;

	assert_int_equal(device_set_timeout(sys, "nbd2", 5000), -ENOENT);
	snprintf(path, sizeof(path), "%s/nbd2/queue", sys);
	assert_int_equal(mkdir(path, 0755), 0);
	put("nbd2", "queue/io_timeout", "30000\n");
	assert_int_equal(device_set_timeout(sys, "nbd2", 5000), 0);
	snprintf(path, sizeof(path), "%s/nbd2/queue/io_timeout", sys);
	f = fopen(path, "r");
	assert_non_null(f);
	assert_non_null(fgets(text, 5, f));
	fclose(f);
	assert_string_equal(text, "5000");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_devices_of_volumes_are_listed),
		cmocka_unit_test(a_volume_has_its_own_device_only),
		cmocka_unit_test(a_ublk_device_is_listed_until_its_number_is_reused),
		cmocka_unit_test(ublk_is_safe_only_on_fixed_kernels),
		cmocka_unit_test(patience_is_written_in_ms),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
