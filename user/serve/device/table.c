/* SPDX-License-Identifier: BSD-2-Clause */
/* A GPT's header is in sector 1. An MBR does not reveal its unit, so it is read with both. */
#include "serve/device/table.h"

#include <endian.h>
#include <stdbool.h>
#include <string.h>

#include "base/assert.h"

#define MBR_ENTRIES    4
#define MBR_ENTRIES_AT 446
#define MBR_MAGIC_AT   510
#define MBR_MAGIC      "\x55\xaa"
#define MBR_BOOTABLE   0x80
#define MBR_TYPE_GPT   0xee
#define GPT_MAGIC      "EFI PART"
#define USUAL_START    (1u << 20)

struct mbr_entry {
	uint8_t status, first_chs[3], type, last_chs[3];
	uint32_t start, sectors;
};
_Static_assert(sizeof(struct mbr_entry) == 16, "MBR entry");

/* An MBR, read with one sector size. */
struct layout {
	bool exceeds_disk, has_usual_start;
	unsigned formatted; /* partitions that start with a known signature */
};

static const struct signature {
	uint32_t offset;
	const char *magic;
} signatures[] = {
	{0, "XFSB"},
	{0, "LUKS\xba\xbe"},
	{MBR_MAGIC_AT, MBR_MAGIC}, /* FAT, NTFS, extended partition */
	{512, "LABELONE"},	   /* LVM */
	{1080, "\x53\xef"},	   /* ext4 */
	{4086, "SWAPSPACE2"},
	{4096, "\xfc\x4e\x2b\xa9"}, /* MD RAID */
	{65600, "_BHRfS_M"},
};

static bool has_magic(const struct table_disk *d, uint64_t offset, const char *magic)
{
	char found[16] = "";

	XBD_ASSERT(strlen(magic) < sizeof(found));
	d->read(d->ctx, found, strlen(magic), offset);
	return !strcmp(found, magic);
}

static bool is_formatted(const struct table_disk *d, uint64_t start)
{
	for (size_t i = 0; i < sizeof(signatures) / sizeof(*signatures); i++)
		if (has_magic(d, start + signatures[i].offset, signatures[i].magic))
			return true;
	return false;
}

static struct layout read_layout(const struct table_disk *d, const struct mbr_entry *entries,
				 uint64_t sector_size)
{
	struct layout l = {0};
	uint64_t first = UINT64_MAX;

	for (const struct mbr_entry *e = entries; e < entries + MBR_ENTRIES; e++) {
		uint64_t start = le32toh(e->start) * sector_size;

		if (!e->sectors)
			continue;
		first = start < first ? start : first;
		l.exceeds_disk |= start + le32toh(e->sectors) * sector_size > d->size;
		l.formatted += start && is_formatted(d, start);
	}
	l.has_usual_start = first == USUAL_START;
	return l;
}

static enum table_fit compare_layouts(struct layout used, struct layout other)
{
	if (other.exceeds_disk || used.formatted > other.formatted)
		return TABLE_FITS;
	if (used.exceeds_disk)
		return TABLE_MISFITS;
	/* A signature alone is no proof: it may be left over from earlier partitions. */
	if (other.formatted > used.formatted)
		return used.has_usual_start ? TABLE_DOUBTFUL : TABLE_MISFITS;
	return other.has_usual_start && !used.formatted ? TABLE_DOUBTFUL : TABLE_FITS;
}

enum table_fit table_check(const struct table_disk *d)
{
	uint32_t used = d->sector_size, other = table_other_size(used);
	struct mbr_entry entries[MBR_ENTRIES] = {0};

	if (!has_magic(d, MBR_MAGIC_AT, MBR_MAGIC))
		return TABLE_FITS;
	d->read(d->ctx, entries, sizeof(entries), MBR_ENTRIES_AT);
	for (const struct mbr_entry *e = entries; e < entries + MBR_ENTRIES; e++) {
		if (e->status & ~MBR_BOOTABLE) /* the boot sector of a file system */
			return TABLE_FITS;
		if (e->type == MBR_TYPE_GPT)
			return has_magic(d, other, GPT_MAGIC) && !has_magic(d, used, GPT_MAGIC)
				       ? TABLE_MISFITS
				       : TABLE_FITS;
	}
	return compare_layouts(read_layout(d, entries, used), read_layout(d, entries, other));
}
