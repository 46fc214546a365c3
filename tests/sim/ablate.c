/* SPDX-License-Identifier: BSD-2-Clause */
#include "ablate.h"

#include <string.h>

static const char *const names[] = {
#define X(name, text) #name,
	XBD_RULES(X) XBD_CONTROL_RULES(X)
#undef X
};

enum xbd_rule ablate_find(const char *name)
{
	unsigned i = 0;

	while (i < XBD_RULE_END && strcmp(names[i], name) != 0)
		i++;
	return (enum xbd_rule)i;
}

bool ablate_by_name(const char *name)
{
	if (ablate_find(name) == XBD_RULE_END)
		return false;
	guard_switch_off(name);
	return true;
}

const char *ablate_name(enum xbd_rule rule)
{
	return names[rule];
}
