/* SPDX-License-Identifier: BSD-2-Clause */
#include "guard_switch.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define OFF_MAX	  8
#define NAME_SIZE 64

unsigned guards_off;
static char names[OFF_MAX][NAME_SIZE];

__attribute__((constructor)) static void read_environment(void)
{
	guard_switch_off_only(getenv("XBD_GUARD_OFF"));
}

/* guards_off = it is on. */
static unsigned find(const char *name)
{
	unsigned i = 0;

	while (i < guards_off && (names[i][0] != name[0] || strcmp(names[i], name) != 0))
		i++;
	return i;
}

bool guard_is_off(const char *name)
{
	return find(name) < guards_off;
}

void guard_switch_off(const char *name)
{
	if (guard_is_off(name))
		return;
	assert(guards_off < OFF_MAX && strlen(name) < NAME_SIZE);
	memcpy(names[guards_off++], name, strlen(name) + 1);
}

void guard_switch_on(const char *name)
{
	const unsigned i = find(name);

	if (i < guards_off)
		memmove(names[i], names[--guards_off], NAME_SIZE);
}

void guard_switch_off_only(const char *name)
{
	guards_off = 0;
	if (name)
		guard_switch_off(name);
}
