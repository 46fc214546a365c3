/* SPDX-License-Identifier: BSD-2-Clause */
/* The note of an unfinished `xbd receive` in a volume's book, read without disturbing the owner. */
#ifndef XBD_CONTROL_QUERY_RECEIVING_H
#define XBD_CONTROL_QUERY_RECEIVING_H

#include "control/query/book.h"
#include "proto/stream.h"

/* *note is zero if there is none. Returns as book_read does. */
int receiving_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		   struct xbd_book_receive *note);
/* Returns -EUCLEAN, with the remedies in cl->why. */
int receiving_explain(struct cluster *cl, const char *volume, const struct xbd_book_receive *note);
/*
 * Before a volume is opened for clients, so that a running receive is not fenced. It passes if the
 * stores cannot tell: the owner checks again. That also undoes a restore that has stopped.
 */
int receiving_check_none(struct cluster *cl, const struct meta_volume *v);

#endif
