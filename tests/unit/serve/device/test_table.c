/* SPDX-License-Identifier: BSD-2-Clause */
/* Partition tables on a disk in memory, read with both sector sizes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "serve/device/table.h"

#define MIB (1u << 20)

static uint8_t image[32 * MIB];

static void read_image(void *ctx, void *buf, size_t len, uint64_t offset)
{
	if (offset + len <= sizeof(image))
		memcpy(buf, image + offset, len);
}

static int clear(void **state)
{
	memset(image, 0, sizeof(image));
	return 0;
}

static void put(size_t offset, const char *magic)
{
	while (*magic)
		image[offset++] = (uint8_t)*magic++;
}

static void partition(size_t index, uint32_t type, uint32_t start, uint32_t sectors)
{
	const uint32_t entry[] = {0, type, start, sectors};

	memcpy(image + 446 + index * sizeof(entry), entry, sizeof(entry));
	put(510, "\x55\xaa");
}

static enum table_fit check(uint32_t sector_size)
{
	return table_check(&(struct table_disk){sizeof(image), sector_size, read_image});
}

#define EXPECT(with_512, with_4096)                                                                \
	do {                                                                                       \
		assert_int_equal(check(512), TABLE_##with_512);                                    \
		assert_int_equal(check(4096), TABLE_##with_4096);                                  \
	} while (0)

static void a_disk_without_partitions_fits_both(void **state)
{
	EXPECT(FITS, FITS);
	put(510, "\x55\xaa");
	put(512, "EFI PART"); /* left over: no protective MBR */
	EXPECT(FITS, FITS);
	partition(0, 0x83, 2048, 60000);
	put(446, "text");
	EXPECT(FITS, FITS);
}

static void a_gpt_fits_if_its_header_is_in_sector_1(void **state)
{
	partition(0, 0xee, 1, UINT32_MAX);
	EXPECT(FITS, FITS);
	put(512, "EFI PART");
	EXPECT(FITS, MISFITS);
	put(4096, "EFI PART");
	EXPECT(FITS, FITS);
	image[512] = 0;
	EXPECT(MISFITS, FITS);
}

static void an_mbr_misfits_if_only_the_other_size_stays_on_the_disk(void **state)
{
	partition(3, 0x83, 63, 65536 - 63);
	EXPECT(FITS, MISFITS);
	partition(3, 0x83, UINT32_MAX, UINT32_MAX);
	EXPECT(FITS, FITS);
}

static void a_file_system_confirms_an_mbr_for_512(void **state)
{
	partition(0, 0x83, 2048, 2048);
	EXPECT(FITS, DOUBTFUL);
	put(MIB + 1080, "\x53\xef");
	EXPECT(FITS, MISFITS);
}

static void a_file_system_confirms_an_mbr_for_4096(void **state)
{
	partition(0, 0x83, 256, 8192 - 256);
	EXPECT(DOUBTFUL, FITS);
	put(MIB, "XFSB");
	EXPECT(MISFITS, FITS);
}

static void a_formatted_partition_may_start_anywhere(void **state)
{
	partition(0, 0x83, 2048, 2048);
	put(8 * MIB, "XFSB");
	EXPECT(DOUBTFUL, FITS);
	put(MIB, "XFSB");
	EXPECT(FITS, FITS);
}

static void a_partition_that_lands_on_the_next_one_does_not_count_as_fitting(void **state)
{
	partition(0, 0x83, 2048, 14336);
	partition(1, 0x83, 16384, 2048);
	put(8 * MIB, "XFSB");
	EXPECT(FITS, MISFITS);
}

#define T(name) cmocka_unit_test_setup(name, clear)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(a_disk_without_partitions_fits_both),
		T(a_gpt_fits_if_its_header_is_in_sector_1),
		T(an_mbr_misfits_if_only_the_other_size_stays_on_the_disk),
		T(a_file_system_confirms_an_mbr_for_512),
		T(a_file_system_confirms_an_mbr_for_4096),
		T(a_formatted_partition_may_start_anywhere),
		T(a_partition_that_lands_on_the_next_one_does_not_count_as_fitting),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
