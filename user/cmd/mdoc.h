/* SPDX-License-Identifier: BSD-2-Clause */
/* Parts of manual pages in mdoc, written to `f`. */
#ifndef XBD_CMD_MDOC_H
#define XBD_CMD_MDOC_H

#include <stdio.h>

#include "cmd/table.h"

/* Text in a line: what mdoc would take for a command is escaped. */
void mdoc_text(FILE *f, const char *s, size_t len);
/* Paragraphs, separated by empty lines. */
void mdoc_prose(FILE *f, const char *s);
/* "list volumes" -> "List volumes." */
void mdoc_sentence(FILE *f, const char *s);
/* One argument of a macro. */
void mdoc_quoted(FILE *f, const char *s);
/* Date, title and name of the page `file`, "xbd-key.1". */
void mdoc_head(FILE *f, const char *file, const char *what);
/* An option behind a macro: "Op ", "It " or "". */
void mdoc_option(FILE *f, const char *macro, const struct cmd_opt *o);
/* All options with their texts. */
void mdoc_options(FILE *f, const struct cmd_opt *opts);

#endif
