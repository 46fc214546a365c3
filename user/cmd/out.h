/* SPDX-License-Identifier: BSD-2-Clause */
/* Aligned tables on standard output, and texts for their cells. */
#ifndef XBD_CMD_OUT_H
#define XBD_CMD_OUT_H

#include "base/plural.h"
#include "control/text.h"

#define OUT_COLUMNS_MAX 16

/* These texts live until the end of the block, like SIZE_TEXT. */
#define FORMAT_MAX  1024
#define FORMAT(...) out_append((char[FORMAT_MAX]){0}, FORMAT_MAX, "", __VA_ARGS__)
/* "1.5GiB": programs may cut a row at blanks. Empty if negative, which means unknown. */
#define SIZE_CELL(bytes) out_format_size((int64_t)(bytes), (char[SIZE_TEXT_MAX]){0})
/* "2027-01-04T02:00:00", in local time. Empty for 0. */
#define TIME_CELL(seconds) out_format_time((int64_t)(seconds), (char[TIME_CELL_MAX]){0})
#define TIME_CELL_MAX	   32
/* Adds an item to the list "a, b" in an array, as far as it fits. */
#define ADD_ITEM(array, ...) out_append(array, sizeof(array), ", ", __VA_ARGS__)
const char *out_append(char *text, size_t size, const char *separator, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
const char *out_format_time(int64_t seconds, char text[TIME_CELL_MAX]);
const char *out_format_size(int64_t bytes, char text[SIZE_TEXT_MAX]);

/*
 * A table with these headings. One that begins with '>' is aligned to the right, and OUT_HIDDEN
 * hides a column other than the last. Never NULL.
 */
#define OUT_HIDDEN   "(hidden)"
#define OUT_NEW(...) out_new((const char *[OUT_COLUMNS_MAX]){__VA_ARGS__})
struct out *out_new(const char *const *heads);
/* Cells that are empty or omitted are shown as "-". */
#define OUT_ROW(o, ...) out_row(o, (const char *[OUT_COLUMNS_MAX]){__VA_ARGS__})
void out_row(struct out *o, const char *const *cells);
/* Print, unless there are no rows, and free. */
void out_print(struct out *o);
/* The same behind an empty line. */
void out_print_apart(struct out *o);
void out_free(struct out *o);

/* The rest of a line that is at column `at`; on a terminal it is broken at blanks, and what follows
 * is indented. Ends the line. */
void out_text(const char *text, int at, int indent);

/* Start and end of red text, empty unless standard output is a terminal and NO_COLOR is not set. */
const char *out_red(void);
const char *out_plain(void);

#endif
