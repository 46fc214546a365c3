/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * GUARD(NAME, check) names a check that protects data or access. The check is an expression that is
 * not 0 if it refuses: an error, or a condition. In the product, the macro is only that expression.
 * tests/control compiles it with a switch, and requires a test that fails while it yields 0.
 */
#ifndef XBD_GUARD_H
#define XBD_GUARD_H

#include <stdbool.h>

#ifdef XBD_SWITCH_GUARDS
bool guard_is_on(const char *name);
#define GUARD(name, ...) (guard_is_on(#name) ? (__VA_ARGS__) : 0)
#else
#define GUARD(name, ...) (__VA_ARGS__)
#endif

#endif
