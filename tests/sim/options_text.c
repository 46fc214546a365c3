/* SPDX-License-Identifier: BSD-2-Clause */
/* Scenarios by name, and options as NAME=VALUE. */
#include <stdlib.h>
#include <string.h>

#include "options.h"

static const char *const names[] = {
#define X(name, text) #name,
	SIM_SCENARIOS(X)
#undef X
};

enum scenario scenario_by_name(const char *name)
{
	for (unsigned i = 0; i < SC_END; i++)
		if (strcmp(names[i], name) == 0)
			return (enum scenario)i;
	return SC_END;
}

const char *scenario_name(enum scenario sc)
{
	return sc < SC_END ? names[sc] : "?";
}

bool options_set(struct options *o, const char *text)
{
	const char *eq = strchr(text, '=');
	size_t len = eq ? (size_t)(eq - text) : 0;

	if (!eq)
		return false;
#define X(name, what)                                                                              \
	if (len == sizeof(#name) - 1 && memcmp(text, #name, len) == 0) {                           \
		o->name = (uint32_t)strtoul(eq + 1, NULL, 10);                                     \
		return true;                                                                       \
	}
	SIM_OPTIONS(X)
#undef X
	return false;
}

void options_print(const struct options *o, FILE *f)
{
#define X(name, text)                                                                              \
	if (o->name)                                                                               \
		fprintf(f, " " #name "=%u", o->name);
	SIM_OPTIONS(X)
#undef X
	fputc('\n', f);
}
