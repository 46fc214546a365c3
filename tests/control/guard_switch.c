/* SPDX-License-Identifier: BSD-2-Clause */
#include "guard_switch.h"

#include <stdlib.h>
#include <string.h>

#include "base/guard.h"

const char *guard_off;

__attribute__((constructor)) static void read_environment(void)
{
	guard_off = getenv("XBD_GUARD_OFF");
}

bool guard_is_on(const char *name)
{
	return !guard_off || strcmp(guard_off, name);
}
