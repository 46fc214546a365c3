/* SPDX-License-Identifier: BSD-2-Clause */
/* The results of `xbd bench`, as a table, as JSON and as a picture. */
#ifndef XBD_CMD_BENCH_SHOW_H
#define XBD_CMD_BENCH_SHOW_H

#include <jansson.h>
#include <stdio.h>

#include "bench/load.h"

#define CLEAR_LINE "\r\033[K"

const char *bench_pattern_word(enum bench_pattern pattern);
/* "4 KiB read, depth 32" */
#define BENCH_CASE_TEXT 64
const char *bench_case_text(const struct bench_case *c, char *text);
double bench_per_second(const struct bench_result *r);
double bench_mib_per_second(const struct bench_result *r);

void bench_print(const struct bench_result *results, unsigned n);
json_t *bench_json(const struct bench_result *results, unsigned n);
/* The latencies, in a panel for each pattern. Returns the height; with f NULL, only that. */
double bench_draw(FILE *f, const struct bench_result *results, unsigned n, double y);
void bench_svg(FILE *f, const char *title, const struct bench_result *results, unsigned n);

#endif
