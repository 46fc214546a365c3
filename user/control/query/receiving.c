/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/receiving.h"

#include <inttypes.h>

#include "base/guard.h"
#include "control/query/take_over.h"

int receiving_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		   struct xbd_book_receive *note)
{
	int res = book_read_start(cl, nodes, v, XBD_BOOK_RECEIVE, note, sizeof(*note));

	note->name[sizeof(note->name) - 1] = note->from_name[sizeof(note->from_name) - 1] = 0;
	return res;
}

int receiving_explain(struct cluster *cl, const char *volume, const struct xbd_book_receive *note)
{
	if (note->is_replacing)
		return cluster_fail(
			cl, -EUCLEAN,
			"\"xbd backup restore\" is replacing the content of volume %s: "
			"wait for it, or if it has stopped, run \"xbd receive abort %s\"",
			volume, volume);
	if (uuid_zero(&note->snapshot))
		return cluster_fail(cl, -EUCLEAN,
				    "the abort of a receive into volume %s is unfinished: run "
				    "\"xbd receive abort %s\"",
				    volume, volume);
	return cluster_fail(cl, -EUCLEAN,
			    "volume %s has received only part of snapshot %s: if that receive has "
			    "stopped, send the rest with%s%s --resume-at %" PRIu64
			    ", or run \"xbd receive abort %s\"",
			    volume, note->name, note->from_name[0] ? " --from " : "",
			    note->from_name, (uint64_t)note->done, volume);
}

static bool has_writer(struct cluster *cl, const struct meta_volume *v)
{
	const int err = take_over_query(cl, v, OPENER_RECEIVE);

	return err == -EBUSY || err == -XBD_EINUSE;
}

int receiving_check_none(struct cluster *cl, const struct meta_volume *v)
{
	struct xbd_book_receive note;
	AUTO(nodes) nodes = {0};

	if (!v->has_book || nodes_load(cl, &nodes) || receiving_read(cl, &nodes, v, &note))
		return 0;
	if (note.is_replacing && !GUARD(RESTORE_KEEPS_VOLUME, has_writer(cl, v)))
		return 0;
	return note.magic ? receiving_explain(cl, v->name, &note) : 0;
}
