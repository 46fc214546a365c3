/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/typed.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "sys/config/text.h"

#define DEPTH_MAX  16u
#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-*"
#define BLANKS	   " \t\f"

struct typed {
	const char *p; /* what comes next */
	char *out;
	unsigned line;
	unsigned open[DEPTH_MAX]; /* lines of the { that are not closed yet */
	unsigned depth;
	unsigned long_text; /* line where a text began that went on in the next one; 0 = none */
	bool ended;	    /* nothing is left that a ; could end */
	bool after_text;    /* another text in quotes would continue the last one */
	unsigned *wrong_line;
	char *why;
	size_t why_size;
};

/* A text that went on over lines has probably lost its closing quote: all else follows from it. */
static int __attribute__((format(printf, 3, 4))) fail(struct typed *t, unsigned line,
						      const char *fmt, ...)
{
	va_list ap;

	*t->wrong_line = t->long_text ? t->long_text : line;
	if (t->long_text)
		fmt = "the closing quote of a string is missing";
	va_start(ap, fmt);
	text_vwhy(t->why, t->why_size, -EINVAL, fmt, ap);
	va_end(ap);
	return -EINVAL;
}

/* How much of a word is quoted in a message. */
static int shown_len(size_t len)
{
	return len < 64 ? (int)len : 64;
}

static void put_text(struct typed *t, const char *text, size_t len)
{
	memcpy(t->out, text, len);
	t->out += len;
}

static void copy_text(struct typed *t, size_t len)
{
	for (size_t i = 0; i < len; i++)
		t->line += t->p[i] == '\n';
	put_text(t, t->p, len);
	t->p += len;
}

/* Of a blank or line end; no-break spaces come from web pages. 0 = something else. */
static size_t blank_len(const char *p)
{
	return !strncmp(p, "\xc2\xa0", 2) ? 2 : *p && strchr(BLANKS "\n", *p) ? 1 : 0;
}

static size_t comment_len(const char *p)
{
	const char *end;

	if (*p == '#' || !strncmp(p, "//", 2))
		return strcspn(p, "\n");
	if (strncmp(p, "/*", 2))
		return 0;
	end = strstr(p + 2, "*/");
	return end ? (size_t)(end + 2 - p) : strlen(p);
}

static void skip_blanks(struct typed *t)
{
	size_t len;

	for (;;) {
		len = blank_len(t->p);
		if (len == 2) {
			put_text(t, " ", 1);
			t->p += len;
			continue;
		}
		if (!len)
			len = comment_len(t->p);
		if (!len)
			return;
		if (!strncmp(t->p, "/*", 2) && !strstr(t->p + 2, "*/"))
			*t->wrong_line = t->line;
		copy_text(t, len);
	}
}

/* With both quotes; 0 = the second one is missing. */
static size_t text_len(const char *p)
{
	const char *end = p + 1;

	while (*end && *end != '"')
		end += *end == '\\' && end[1] ? 2 : 1;
	return *end ? (size_t)(end + 1 - p) : 0;
}

static int take_text(struct typed *t)
{
	size_t len = text_len(t->p);
	unsigned line = t->line;

	if (!len)
		return fail(t, line, "the closing quote of a string is missing");
	copy_text(t, len);
	if (t->line != line)
		t->long_text = line;
	t->after_text = true;
	return 0;
}

/* Of a quote that is not ": ' or one of those that word processors make. 0 = none. */
static size_t quote_len(const char *p)
{
	if (*p == '\'')
		return 1;
	return !strncmp(p, "\xe2\x80", 2) && (uint8_t)p[2] >= 0x98 && (uint8_t)p[2] <= 0x9f ? 3 : 0;
}

static void put_quoted(struct typed *t, size_t len)
{
	put_text(t, "\"", 1);
	for (size_t i = 0; i < len; i++) {
		if (strchr("\"\\", t->p[i]))
			put_text(t, "\\", 1);
		put_text(t, &t->p[i], 1);
	}
	put_text(t, "\"", 1);
	t->p += len;
}

static int take_odd_text(struct typed *t, size_t quote)
{
	size_t len = 0;

	t->p += quote;
	while (t->p[len] && t->p[len] != '\n' && t->p[len] != '"' && !quote_len(t->p + len))
		len++;
	if (!t->p[len] || t->p[len] == '\n')
		return fail(t, t->line, "the closing quote of a string is missing");
	put_quoted(t, len);
	t->p += t->p[0] == '"' ? 1 : quote_len(t->p);
	return 0;
}

/* A value without quotes. */
static size_t word_len(const char *p)
{
	size_t len = 0;

	while (p[len] && !blank_len(p + len) && !strchr(";,{}()\"=#", p[len]) &&
	       (!len || *p == '/' || !comment_len(p + len)))
		len++;
	return len;
}

/* "M", "GiB" or "minutes" behind a number and a blank. `a = 1 b = 2` has a name there. */
static size_t unit_len(const char *p)
{
	size_t blanks = 0, len, more;
	uint64_t size;
	char text[16];

	while (p[blanks] != '\n' && blank_len(p + blanks))
		blanks += blank_len(p + blanks);
	len = word_len(p + blanks);
	if (!blanks || !len || len + 2 > sizeof(text))
		return 0;
	snprintf(text, sizeof(text), "1%.*s", (int)len, p + blanks);
	more = blanks + len;
	while (blank_len(p + more))
		more += blank_len(p + more);
	if (text_size(text, &size, NULL, 0) && text_time(text, 1, 0, UINT64_MAX, &size, NULL, 0))
		return 0;
	return isdigit((unsigned char)text[1]) || strchr("=:{", p[more] ? p[more] : ' ')
		       ? 0
		       : blanks + len;
}

static bool is_fraction(const char *word, size_t len)
{
	char text[64], *end;

	if (len >= sizeof(text) || strspn(word, "0123456789.eE+-") < len)
		return false;
	snprintf(text, sizeof(text), "%.*s", (int)len, word);
	(void)strtod(text, &end);
	return !*end;
}

/*
 * libconfig cuts a number that does not fit 32 bits down to what does, and says nothing, unless it
 * ends in L; and some of its versions take a leading 0 for octal. 0 = done, 1 = not a whole number.
 */
static int take_integer(struct typed *t, size_t len)
{
	bool hex = t->p[0] == '0' && (t->p[1] | 32) == 'x';
	const char *digits = t->p + (*t->p == '-' || *t->p == '+');
	unsigned long long v;
	char number[32], *end;

	if (!isdigit((unsigned char)*digits))
		return 1;
	errno = 0;
	v = strtoull(digits, &end, hex ? 16 : 10);
	end += *end == 'L';
	end += *end == 'L';
	if (end != t->p + len)
		return 1;
	if (errno || v > INT64_MAX)
		return fail(t, t->line, "%.*s: the number is out of range", shown_len(len), t->p);
	if (hex && v <= INT32_MAX) {
		copy_text(t, len);
		return 0;
	}
	snprintf(number, sizeof(number), "%s%llu%s", *t->p == '-' ? "-" : "", v,
		 v > INT32_MAX ? "L" : "");
	put_text(t, number, strlen(number));
	t->p += len;
	return 0;
}

static bool is_bool(const char *word, size_t len)
{
	return (len == 4 && !strncasecmp(word, "true", 4)) ||
	       (len == 5 && !strncasecmp(word, "false", 5));
}

/* `line` is that of the "=": what stands in a later one is more likely the next setting. */
static int take_word(struct typed *t, const char *name, size_t name_len, unsigned line)
{
	size_t len = word_len(t->p), unit;
	int err;

	unit = isdigit((unsigned char)*t->p) ? unit_len(t->p + len) : 0;
	if (unit) {
		put_quoted(t, len + unit);
		return 0;
	}
	err = take_integer(t, len);
	if (err <= 0)
		return err;
	if (len && (is_fraction(t->p, len) || is_bool(t->p, len)))
		copy_text(t, len);
	else if (!len || t->line != line)
		return fail(t, line, "\"%.*s\" has no value", shown_len(name_len), name);
	else
		put_quoted(t, len);
	return 0;
}

/* "[::1]:7117" and no array. */
static bool is_address(const char *p)
{
	size_t len = strspn(p + 1, "0123456789abcdefABCDEF:.");

	return memchr(p + 1, ':', len) && (p[len + 1] == ']' || p[len + 1] == '%');
}

static int take_group(struct typed *t)
{
	if (t->depth == DEPTH_MAX)
		return fail(t, t->line, "groups are nested too deeply");
	t->open[t->depth++] = t->line;
	t->ended = true;
	copy_text(t, 1);
	return 0;
}

/* "NAME = VALUE", or up to the { of a group. */
static int take_setting(struct typed *t)
{
	const char *name = t->p;
	size_t len = strspn(name, NAME_CHARS), quote;
	unsigned line = t->line;

	copy_text(t, len);
	while (name[len] == '.') { /* libconfig allows no dot in a name */
		size_t more = strspn(++t->p, NAME_CHARS);

		put_text(t, (const char[]){TYPED_DOT}, 1);
		copy_text(t, more);
		len += 1 + more;
	}
	skip_blanks(t);
	t->ended = t->after_text = false;
	if (*t->p == '{')
		put_text(t, "=", 1);
	else if (*t->p != '=' && *t->p != ':')
		return fail(t, line,
			    "\"=\" is missing after \"%.*s\": settings are NAME = VALUE; and "
			    "strings with spaces need quotes",
			    shown_len(len), name);
	else
		copy_text(t, 1);
	line = t->line;
	skip_blanks(t);
	quote = quote_len(t->p);
	if (quote)
		return take_odd_text(t, quote);
	if (*t->p == '{')
		return take_group(t);
	if (*t->p == '"')
		return take_text(t);
	if (*t->p == '(' || (*t->p == '[' && !is_address(t->p)))
		return fail(t, line,
			    "%.*s: must be one value, not an array [ ] or list ( ): put multiple "
			    "values in one string, as in \"10.0.0.0/24, fd00::/64\"",
			    shown_len(len), name);
	return take_word(t, name, len, line);
}

static int take_other(struct typed *t)
{
	size_t word = strcspn(t->p, BLANKS "\n");

	if (*t->p == '[')
		return fail(t, t->line,
			    "%.*s: groups are not written in brackets, but as NAME = { ... };",
			    shown_len(word), t->p);
	if (*t->p != '}')
		return fail(t, t->line, "\"%.*s\" is not a setting: write NAME = VALUE;",
			    shown_len(word), t->p);
	if (!t->depth)
		return fail(t, t->line, "unmatched }: no group is open here");
	t->depth--;
	t->ended = t->after_text = false;
	copy_text(t, 1);
	return 0;
}

int typed_rewrite(const char *text, char *out, unsigned *line, char *why, size_t why_size)
{
	struct typed t = {.p = text,
			  .out = out,
			  .line = 1,
			  .ended = true,
			  .wrong_line = line,
			  .why = why,
			  .why_size = why_size};
	int err = 0;

	*line = 0;
	for (skip_blanks(&t); *t.p && !err; skip_blanks(&t)) {
		if (*t.p == '@') {
			copy_text(&t, strcspn(t.p, "\n"));
		} else if (*t.p == ';' || *t.p == ',') {
			put_text(&t, t.ended ? " " : t.p, 1);
			t.p++;
			t.ended = true;
			t.after_text = false;
		} else if (*t.p == '"' && t.after_text) {
			err = take_text(&t);
		} else if (isalpha((unsigned char)*t.p) || *t.p == '*') {
			err = take_setting(&t);
		} else {
			err = take_other(&t);
		}
	}
	if (!err && t.depth)
		err = fail(&t, t.open[t.depth - 1], "the { on this line is never closed");
	put_text(&t, "\n", 2);
	return err;
}
