/* SPDX-License-Identifier: BSD-2-Clause */
/* The switch of base/guard.h. */
#ifndef CONTROL_GUARD_SWITCH_H
#define CONTROL_GUARD_SWITCH_H

/* The name of the guard that is off, or NULL. It starts as the variable XBD_GUARD_OFF. */
extern const char *guard_off;

#endif
