/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Has a volume's owner change its book (volume/book.c). A volume that nobody has open is opened for
 * maintenance meanwhile. These need no ops->progress.
 */
#ifndef XBD_CLUSTER_OWNER_H
#define XBD_CLUSTER_OWNER_H

#include "cluster/step.h"

/*
 * Takes the reference of `args`, an object. It gets a random "id" unless it has one. If the owner
 * changes meanwhile, the next one gets the same request. Errors of the change keep their numbers.
 * *reply is a new reference, or NULL after an error; reply may be NULL.
 */
int owner_change(struct stepper *r, const struct meta_volume *v, const char *change, json_t *args,
		 json_t **reply);
/*
 * Before a change that may give the volume a book: notes that in the metadata, which older versions
 * cannot read afterwards. Changes nothing if the owner or a node is too old.
 */
int owner_allow_book(struct stepper *r, const struct meta_volume *v);

/* The cause and remedy for the error of a change. */
const char *owner_explain(int err);

/* Optional, around several calls for one volume: it is opened only once. */
void owner_hold(struct stepper *r);
void owner_release(struct stepper *r, const struct meta_volume *v);

#endif
