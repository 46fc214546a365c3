/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/receiving.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/uuid.h"

int receiving_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		   struct xbd_book_receive *note)
{
	struct book_query q = {.block = XBD_BOOK_RECEIVE};
	int res = v->has_book ? book_read(cl, nodes, v, &q, 1) : 0;

	memcpy(note, q.data, sizeof(*note));
	note->name[sizeof(note->name) - 1] = note->from_name[sizeof(note->from_name) - 1] = 0;
	return res;
}

int receiving_explain(struct cluster *cl, const char *volume, const struct xbd_book_receive *note)
{
	if (uuid_zero(&note->snapshot))
		return cluster_fail(cl, -EUCLEAN,
				    "the abort of a receive into volume %s is unfinished: run "
				    "\"xbd receive %s --abort\"",
				    volume, volume);
	return cluster_fail(cl, -EUCLEAN,
			    "volume %s has received only part of snapshot %s: if that receive has "
			    "stopped, send the rest with%s%s --resume-at %" PRIu64
			    ", or run \"xbd receive %s --abort\"",
			    volume, note->name, note->from_name[0] ? " --from " : "",
			    note->from_name, (uint64_t)note->done, volume);
}

int receiving_check_none(struct cluster *cl, const struct meta_volume *v)
{
	struct xbd_book_receive note;
	struct nodes nodes;
	int res;

	if (!v->has_book || nodes_load(cl, &nodes))
		return 0;
	res = receiving_read(cl, &nodes, v, &note);
	nodes_free(&nodes);
	return !res && note.magic ? receiving_explain(cl, v->name, &note) : 0;
}
