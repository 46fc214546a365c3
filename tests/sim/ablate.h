/* SPDX-License-Identifier: BSD-2-Clause */
/* The names of the protocol's rules, to switch them off and show that the simulator notices. */
#ifndef SIM_ABLATE_H
#define SIM_ABLATE_H

#include <stdbool.h>

#include "engine/core/rules.h"
#include "tests/guard_switch.h"

/* The rules from this one on belong to tests/control. */
#define XBD_RULE_CONTROL XBD_RULE_O1_CHECK_LOCKED

/* XBD_RULE_END = no such rule. */
enum xbd_rule ablate_find(const char *name);
/* Also switches this rule off. False = no such rule. */
bool ablate_by_name(const char *name);
const char *ablate_name(enum xbd_rule rule);

#endif
