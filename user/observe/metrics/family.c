/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/family.h"

#include <string.h>

void family_begin(struct family *m, FILE *f, const char *type, const char *name, const char *help)
{
	*m = (struct family){.f = f, .type = type};
	snprintf(m->name, sizeof(m->name), "xbd_%s", name);
	snprintf(m->help, sizeof(m->help), "%s", help);
}

#define COUNTER_EXACT 9007199254740992.0 /* up to here a double holds every whole number */

static void print_value(FILE *f, double value)
{
	if (value >= -COUNTER_EXACT && value <= COUNTER_EXACT && value == (double)(long long)value)
		fprintf(f, "%.0f\n", value);
	else
		fprintf(f, "%.9g\n", value);
}

void family_sample(struct family *m, const char *suffix, const struct labels *l, double value)
{
	if (!m->begun)
		fprintf(m->f, "# HELP %s %s\n# TYPE %s %s\n", m->name, m->help, m->name, m->type);
	m->begun = true;
	fprintf(m->f, "%s%s", m->name, suffix);
	if (l->text[0])
		fprintf(m->f, "{%s}", l->text);
	fputc(' ', m->f);
	print_value(m->f, value);
}

/* Backslashes, quotes and line ends are written as \\, \" and \n. False = no room. */
static bool put_escaped(char *to, size_t room, const char *value)
{
	size_t at = 0;

	for (; *value; value++) {
		bool special = strchr("\\\"\n", *value);

		if (at + 3 > room)
			return false;
		if (special)
			to[at++] = '\\';
		to[at++] = (char)(*value == '\n' ? 'n' : *value);
	}
	to[at] = 0;
	return true;
}

void labels_add(struct labels *l, const struct labels *from, const char *name, const char *value)
{
	char escaped[METRICS_LABELS_MAX];
	size_t at;

	if (from != l)
		*l = from ? *from : (struct labels){""};
	at = strlen(l->text);
	if (!put_escaped(escaped, sizeof(escaped), value) ||
	    at + strlen(name) + strlen(escaped) + 5 > sizeof(l->text))
		return;
	snprintf(l->text + at, sizeof(l->text) - at, "%s%s=\"%s\"", at ? "," : "", name, escaped);
}
