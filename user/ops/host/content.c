/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/content.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/guard.h"
#include "engine/store/format.h"
#include "engine/store/store.h"
#include "ops/host/signatures.h"

#define START (1u << 20) /* bytes that must be zero on an empty disk */

static bool find_label(int fd, struct content_label *out)
{
	struct fmt_super super;
	struct xbd_uuid store;
	uint64_t seq = 0;
	bool found = false;

	for (unsigned i = 0; i < STORE_LABELS; i++) {
		if (pread(fd, &super, sizeof(super), (off_t)i * STORE_LABEL_STEP) !=
			    sizeof(super) ||
		    !store_read_label(&super, &store) ||
		    (found && (super.seq <= seq || !uuid_same_store(&store, &out->store))))
			continue;
		*out = (struct content_label){store, super.cluster};
		seq = super.seq;
		found = true;
	}
	return found;
}

/* Older versions left the remains of former contents beside a store's labels. */
static int find_signed(int fd, char *what, size_t size)
{
	bool has_label = find_label(fd, &(struct content_label){0});
	enum signatures_kind kind = has_label ? SIGNATURES_INTACT : SIGNATURES_ALL;
	int found = GUARD(DISK_WITHOUT_SIGNATURE, signatures_find(fd, kind, what, size));

	if (found > 0)
		return CONTENT_KNOWN;
	return has_label ? CONTENT_STORE : found; /* whose first superblock is damaged */
}

int content_find(int fd, char *what, size_t size)
{
	unsigned char *start = malloc(START);
	ssize_t n = start ? pread(fd, start, START, 0) : -1;
	int found = n < 0 ? -errno : 0;
	bool data = false;

	for (ssize_t i = 0; i < n && !data; i++)
		data = start[i];
	if (n >= 4 && !memcmp(start, "XBS1", 4))
		found = CONTENT_STORE;
	found = found ?: find_signed(fd, what, size);
	if (found <= 0 && GUARD(DISK_WITHOUT_DATA, data))
		found = CONTENT_DATA;
	if (found == CONTENT_STORE || found == CONTENT_DATA)
		snprintf(what, size, "%s", found == CONTENT_STORE ? "an xbd store" : "data");
	free(start);
	return found;
}

bool content_is_unfinished(const char *path, uint64_t size)
{
	int fd = size ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
	bool is_unfinished;
	struct stat st;
	char what[80];

	if (fd < 0)
		return false;
	is_unfinished = !fstat(fd, &st) && S_ISREG(st.st_mode) && (uint64_t)st.st_size <= size &&
			content_find(fd, what, sizeof(what)) == CONTENT_NONE;
	close(fd);
	return is_unfinished;
}

const char *content_advise(int content)
{
	return content == CONTENT_STORE ? ": \"xbd node join\" uses it with its data; or use "
					  "--force to overwrite it and destroy its data"
					: "; use --force to overwrite it and destroy its data";
}

bool content_read_label(const char *path, struct content_label *out)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	char what[80];
	bool found;

	if (fd < 0)
		return false;
	found = content_find(fd, what, sizeof(what)) == CONTENT_STORE && find_label(fd, out);
	close(fd);
	return found;
}
