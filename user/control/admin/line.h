/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A line: exports of a volume on this host that followed each other, with no writer of another host
 * in between. Who holds a copy of the volume's data, such as a mounted file system with its cache,
 * may go on with the next export of the same line, and with no other: what he has not written yet
 * would destroy what others wrote since.
 *
 * The line is a random number. It is kept in a file, together with the epochs that this host has
 * owned: if the last epoch in which a store of the volume was synced is one of them, nobody else
 * has written. If another host has owned the volume, the line continues only if no shard has data
 * above the epochs in struct line_served.
 */
#ifndef XBD_ADMIN_LINE_H
#define XBD_ADMIN_LINE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/uuid.h"
#include "engine/core/rules.h"
#include "proto/wire.h"

#define LINE_EPOCHS 32u

/* The line `id` was current when this host served the shards in these epochs. */
struct line_served {
	uint64_t id;
	uint64_t gen;	 /* of the volume: declaring disks lost can undo writes without a trace */
	bool is_partial; /* older releases record only the first shard */
	uint32_t n;
	uint32_t epoch[XBD_SHARDS_MAX];
};

struct line {
	const char *path;
	struct xbd_uuid volume;
	uint64_t id; /* 0 = not known yet */
	uint32_t epoch[LINE_EPOCHS];
	unsigned n;
	struct line_served *served; /* NULL = not read or written */
};

/* Note that this host owns `epoch`. False: a writer of another host came before, in the epoch
 * `before`, and this is the begin of a new line. */
static inline bool line_follow(struct line *l, uint32_t before, uint32_t epoch)
{
	bool known = l->n && !XBD_RULE(LINE_ENDS);

	for (unsigned i = 0; i < l->n; i++)
		known |= l->epoch[i] == before;
	if (!known) {
		l->epoch[0] = before;
		l->n = 1;
	}
	if (l->n == LINE_EPOCHS)
		memmove(l->epoch, l->epoch + 1, --l->n * sizeof(l->epoch[0]));
	l->epoch[l->n++] = epoch;
	return known;
}

/* Programs that link libxbd have a separate file: a mapped device must not outlive their writes. */
enum line_kind { LINE_EXPORT, LINE_PROGRAM };

/* The path of the file, in the directory of control sockets. 0 or -ENAMETOOLONG. */
int line_path(char *buf, size_t size, const char *run_dir, enum line_kind kind, const char *volume);
/* path and volume are set. id stays 0 if there is no file for this volume. */
void line_read(struct line *l);
/* False: there is no such file. */
bool line_read_volume(const char *path, struct xbd_uuid *volume);
/* 0 or negative errno. */
int line_write(const struct line *l);
/* Was it an export of this host that owned `epoch`? path and volume are set. */
bool line_has_owned(struct line *l, uint32_t epoch);
/*
 * This host owns `epoch` from now on; `before` is the last one in which a store was synced. Goes on
 * with the line in the file, or begins a new one. Has to be called before any store is changed. 0,
 * or negative errno if the file cannot be written: then the next export begins a new line.
 */
int line_own(struct line *l, uint32_t before, uint32_t epoch);

#endif
