/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/mdoc.h"

#include <ctype.h>
#include <string.h>

#define LINE_COLUMNS 66
#define DATE	     "December 22, 2026"

void mdoc_text(FILE *f, const char *s, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		if (i == 0 && (s[i] == '.' || s[i] == '\''))
			fputs("\\&", f);
		if (s[i] == '\\')
			fputs("\\e", f);
		else if (s[i] == '"')
			fputs("\\(dq", f);
		else if (s[i] == '-' && s[i + 1] == '-')
			fputs("\\-", f);
		else
			fputc(s[i], f);
	}
}

/* mandoc limits the bytes of a line, and a quote takes four. */
static size_t escaped_length(const char *s, size_t len)
{
	size_t n = len;

	for (size_t i = 0; i < len; i++)
		n += s[i] == '"' ? 3 : 0;
	return n;
}

/* A sentence ends its line, as mdoc wants it; lines are short. Empty lines are paragraphs. */
void mdoc_prose(FILE *f, const char *s)
{
	size_t at = 0;

	while (*s) {
		size_t n = strcspn(s, " \n");
		bool end = n && strchr(".;", s[n - 1]);
		const char *next = s + n + strspn(s + n, " \n");

		if (at && at + 1 + escaped_length(s, n) > LINE_COLUMNS) {
			fputc('\n', f);
			at = 0;
		} else if (at) {
			fputc(' ', f);
			at++;
		}
		mdoc_text(f, s, n);
		at += escaped_length(s, n);
		if (end || !*next || !strncmp(s + n, "\n\n", 2)) {
			fputc('\n', f);
			at = 0;
		}
		if (!strncmp(s + n, "\n\n", 2))
			fputs(".Pp\n", f);
		s = next;
	}
}

void mdoc_sentence(FILE *f, const char *s)
{
	char text[512];

	snprintf(text, sizeof(text), "%c%s.", toupper((unsigned char)s[0]), s + 1);
	mdoc_prose(f, text);
}

/* Words for the arguments of a macro: quoted, since some look like macros or punctuation. */
void mdoc_quoted(FILE *f, const char *s)
{
	fputs(" \"", f);
	mdoc_text(f, s, strlen(s));
	fputc('"', f);
}

void mdoc_head(FILE *f, const char *file, const char *what)
{
	const char *dot = strrchr(file, '.');

	fprintf(f, ".Dd " DATE "\n.Dt ");
	for (const char *p = file; p < dot; p++)
		fputc(toupper((unsigned char)*p), f);
	fprintf(f, " %s\n.Os\n.Sh NAME\n.Nm %.*s\n.Nd %s\n", dot + 1, (int)(dot - file), file,
		what);
}

/* ".Op Fl \-size Ar SIZE" or without Op. */
void mdoc_option(FILE *f, const char *macro, const struct cmd_opt *o)
{
	fprintf(f, ".%sFl \\-%s", macro, o->name);
	if (o->arg) {
		fputs(" Ar", f);
		mdoc_quoted(f, o->arg);
	}
	fputc('\n', f);
}

void mdoc_options(FILE *f, const struct cmd_opt *opts)
{
	fputs(".Bl -tag -width Ds\n", f);
	FOR_OPTIONS (o, opts) {
		mdoc_option(f, "It ", o);
		mdoc_sentence(f, o->text);
		if (o->conf)
			fprintf(f, "Overrides\n.Va %s\nin\n.Xr xbd.conf 5 .\n", o->conf);
	}
	fputs(".El\n", f);
}
