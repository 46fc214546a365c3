/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/out.h"

#include <stdarg.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"

struct out {
	unsigned cols;
	char **cell; /* row by row; the headings come first */
	size_t n;
	int width[OUT_COLUMNS_MAX];
	bool is_right[OUT_COLUMNS_MAX], is_hidden[OUT_COLUMNS_MAX];
};

const char *out_append(char *text, size_t size, const char *separator, const char *fmt, ...)
{
	va_list ap;

	if (*text)
		snprintf(text + strlen(text), size - strlen(text), "%s", separator);
	va_start(ap, fmt);
	vsnprintf(text + strlen(text), size - strlen(text), fmt, ap);
	va_end(ap);
	return text;
}

const char *out_format_size(int64_t bytes, char text[SIZE_TEXT_MAX])
{
	char *blank;

	text_size_human((uint64_t)bytes, text, SIZE_TEXT_MAX);
	blank = strchr(text, ' ');
	if (blank)
		memmove(blank, blank + 1, strlen(blank));
	return bytes < 0 ? "" : text;
}

const char *out_format_time(int64_t seconds, char text[TIME_CELL_MAX])
{
	const time_t time = (time_t)seconds;
	struct tm tm;

	if (!seconds || !localtime_r(&time, &tm) ||
	    !strftime(text, TIME_CELL_MAX, "%Y-%m-%dT%H:%M:%S", &tm))
		return "";
	return text;
}

struct out *out_new(const char *const *heads)
{
	struct out *o = calloc(1, sizeof(*o));
	const char *row[OUT_COLUMNS_MAX];

	XBD_ASSERT(o && heads[0]);
	for (; o->cols < OUT_COLUMNS_MAX && heads[o->cols]; o->cols++) {
		o->is_right[o->cols] = heads[o->cols][0] == '>';
		o->is_hidden[o->cols] = !strcmp(heads[o->cols], OUT_HIDDEN);
		row[o->cols] = heads[o->cols] + o->is_right[o->cols];
	}
	out_row(o, row);
	return o;
}

void out_row(struct out *o, const char *const *cells)
{
	o->cell = realloc(o->cell, (o->n + o->cols) * sizeof(*o->cell));
	XBD_ASSERT(o->cell);
	for (unsigned i = 0; i < o->cols; i++) {
		int len = asprintf(&o->cell[o->n++], "%s", cells[i] && *cells[i] ? cells[i] : "-");

		XBD_ASSERT(len >= 0);
		text_sanitize(o->cell[o->n - 1]);
		if (len > o->width[i])
			o->width[i] = len;
	}
}

void out_print(struct out *o)
{
	for (size_t i = 0; o->n > o->cols && i < o->n; i++) {
		size_t col = i % o->cols;
		bool is_last = col + 1 == o->cols;
		int left = is_last ? 0 : -o->width[col];

		XBD_ASSERT(!is_last || !o->is_hidden[col]);
		if (!o->is_hidden[col])
			printf("%*s%s", o->is_right[col] ? o->width[col] : left, o->cell[i],
			       is_last ? "\n" : "  ");
	}
	out_free(o);
}

void out_free(struct out *o)
{
	for (size_t i = 0; i < o->n; i++)
		free(o->cell[i]);
	free(o->cell);
	free(o);
}

void out_print_apart(struct out *o)
{
	if (o->n > o->cols)
		putchar('\n');
	out_print(o);
}

/* 0 = standard output is no terminal */
static int terminal_width(void)
{
	struct winsize w;

	return isatty(STDOUT_FILENO) && !ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) ? w.ws_col : 0;
}

void out_text(const char *text, int at, int indent)
{
	int width = terminal_width();

	while (*text) {
		int len = (int)strcspn(text, " ");

		if (width > 2 * indent && at + len > width && at > indent) {
			printf("\n%*s", indent, "");
			at = indent;
		}
		len += text[len] == ' ';
		printf("%.*s", len, text);
		at += len;
		text += len;
	}
	putchar('\n');
}

static bool is_coloured(void)
{
	return isatty(STDOUT_FILENO) && !getenv("NO_COLOR");
}

const char *out_red(void)
{
	return is_coloured() ? "\033[31m" : "";
}

const char *out_plain(void)
{
	return is_coloured() ? "\033[0m" : "";
}
