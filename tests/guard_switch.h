/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Switches guards and rules off by name (base/guard.h). A program starts without the one that the
 * variable XBD_GUARD_OFF names.
 */
#ifndef TESTS_GUARD_SWITCH_H
#define TESTS_GUARD_SWITCH_H

#include "base/guard.h"

/* Leaves the others as they are. */
void guard_switch_off(const char *name);
void guard_switch_on(const char *name);
/* Switches all others on. NULL = all are on. */
void guard_switch_off_only(const char *name);

#endif
