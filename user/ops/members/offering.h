/* SPDX-License-Identifier: BSD-2-Clause */
/* Which hosts of a managed cluster run the export service. */
#ifndef XBD_MEMBERS_OFFERING_H
#define XBD_MEMBERS_OFFERING_H

#include "ops/members/site.h"

/* Unless this host is a witness, or the operator has masked the unit. */
bool offering_is_expected(const struct site *s);
/* It is expected, and does not listen. Never waits for it. */
bool offering_is_awaited(const struct site *s);
/* Enables and starts the unit if it is expected. That happens once, so an operator can stop it. */
int offering_follow(struct site *s);

#endif
