/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/marker.h"

#include <errno.h>
#include <linux/iso_fs.h>
#include <string.h>
#include <unistd.h>

#include "engine/store/format.h"
#include "sys/io/file.h"

#define MARKER_AT (16 * ISOFS_BLOCK_SIZE)

int marker_write(int fd)
{
	struct iso_primary_descriptor d[2] = {
		{.type = {ISO_VD_PRIMARY}, .version = {1}, .logical_block_size = {0, 8, 8, 0}},
		{.type = {ISO_VD_END}, .version = {1}}};

	_Static_assert(MARKER_AT >= FMT_PAGE && MARKER_AT + sizeof(d) <= FMT_SUPER_STEP,
		       "it lies between two superblocks");
	memcpy(d[0].id, ISO_STANDARD_ID, sizeof(d->id));
	memcpy(d[1].id, ISO_STANDARD_ID, sizeof(d->id));
	memset(d->volume_id, ' ', sizeof(d->volume_id));
	memcpy(d->volume_id, MARKER_LABEL, sizeof(MARKER_LABEL) - 1);
	memset(d->creation_date, '0', sizeof(d->creation_date) - 1);
	memset(d->modification_date, '0', sizeof(d->modification_date) - 1);
	if (lseek(fd, MARKER_AT, SEEK_SET) < 0)
		return -errno;
	return file_write_all(fd, d, sizeof(d)) ?: file_sync(fd);
}
