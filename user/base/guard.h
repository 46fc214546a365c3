/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * GUARD(NAME, check) names a check that protects data or access. The check is an expression that is
 * not 0 if it refuses: an error, or a condition. In the product, the macro is only that expression.
 * Tests compile it with a switch, and require a test that fails while it yields 0. The same switch
 * serves the rules of the protocol and of the store.
 */
#ifndef XBD_GUARD_H
#define XBD_GUARD_H

#include <stdbool.h>

/* Only tests define these: tests/guard_switch.h. */
extern unsigned guards_off; /* how many */
bool guard_is_off(const char *name);

#ifdef XBD_SWITCH_GUARDS
#define GUARD_IS_ON(name) (!guards_off || !guard_is_off(name))
#define GUARD(name, ...)  (GUARD_IS_ON(#name) ? (__VA_ARGS__) : 0)
#else
#define GUARD_IS_ON(name) 1
#define GUARD(name, ...)  (__VA_ARGS__)
#endif

#endif
