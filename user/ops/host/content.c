/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/content.h"

#include <blkid.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/guard.h"

#define START (1u << 20) /* bytes that must be zero on an empty disk */

/* What libblkid knows: file systems, RAID and volume managers, encryption, partition tables. */
static bool find_known(int fd, char *what, size_t size)
{
	blkid_probe p = blkid_new_probe();
	const char *type = NULL;
	int found = -1;

	if (p && !blkid_probe_set_device(p, fd, 0, 0)) {
		blkid_probe_enable_superblocks(p, 1);
		blkid_probe_enable_partitions(p, 1);
		found = blkid_do_safeprobe(p);
		if (!blkid_probe_lookup_value(p, "TYPE", &type, NULL))
			snprintf(what, size, "%s", type);
		else if (!blkid_probe_lookup_value(p, "PTTYPE", &type, NULL))
			snprintf(what, size, "a partition table (%s)", type);
		else if (found == -2)
			snprintf(what, size, "several conflicting signatures");
	}
	blkid_free_probe(p);
	return type || found == -2;
}

int content_find(int fd, char *what, size_t size)
{
	unsigned char *start = malloc(START);
	ssize_t n = start ? pread(fd, start, START, 0) : -1;
	int err = n < 0 ? -errno : 0;
	bool data = false;

	for (ssize_t i = 0; i < n && !data; i++)
		data = start[i];
	if (n >= 4 && !memcmp(start, "XBS1", 4)) {
		snprintf(what, size, "an xbd store");
		err = CONTENT_STORE;
	} else if (!err && GUARD(DISK_WITHOUT_SIGNATURE, find_known(fd, what, size))) {
		err = CONTENT_KNOWN;
	} else if (GUARD(DISK_WITHOUT_DATA, data)) {
		snprintf(what, size, "data");
		err = CONTENT_DATA;
	}
	free(start);
	return err;
}
