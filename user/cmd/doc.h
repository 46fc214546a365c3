/* SPDX-License-Identifier: BSD-2-Clause */
/* Texts made from the tables: help, manual pages (mdoc), completion for bash. Written to `f`. */
#ifndef XBD_CMD_DOC_H
#define XBD_CMD_DOC_H

#include <stdio.h>

#include "cmd/table.h"

/* man/commands/NAME.txt has paragraphs, an empty line, and an indented example on each line. */
#define EXAMPLE_INDENT "    "

/* The paragraphs, which the caller frees. NULL = the command has no file. */
char *cmd_explanation(enum cmd_id id);
/* The remaining lines; "" = none. */
const char *cmd_examples(enum cmd_id id);

/* `p` is each example of a command, which ends with a newline. */
#define FOR_EXAMPLES(p, id)                                                                        \
	for (const char *p = cmd_examples(id); *p && (p += strlen(EXAMPLE_INDENT));                \
	     p = strchr(p, '\n') + 1)

/* man/PAGE.in: mdoc, in which a line "@WORD" stands for something that comes from the tables. */
struct page_text {
	const char *page; /* "xbd.1" */
	const char *text;
};

/* Ended by NULL. */
extern const struct page_text page_texts[];

/* The commands for daily work, on one screen. */
void doc_everyday(FILE *f);
/* All commands in short. */
void doc_overview(FILE *f);
/* One command: usage, explanation, options, examples. */
void doc_command(FILE *f, const struct cmd *cmd);
/* All commands that begin with a word ("volume"); false = none does. */
bool doc_group(FILE *f, const char *word);
/* The usage line of a command, without "usage: ". */
void doc_usage(FILE *f, const struct cmd *cmd);
/* Usage and options of xbdd. */
void doc_xbdd(FILE *f);

/* Page "xbd-volume.1", as mdoc. False = no such page. */
bool doc_man(FILE *f, const char *page);
/* The name of page `i`; NULL = there are not so many. */
const char *doc_page(unsigned i);

void doc_completion(FILE *f);

#endif
