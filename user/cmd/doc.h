/* SPDX-License-Identifier: BSD-2-Clause */
/* Texts made from the tables: help, manual pages (mdoc), completion for bash. Written to `f`. */
#ifndef XBD_CMD_DOC_H
#define XBD_CMD_DOC_H

#include <stdio.h>

#include "cmd/table.h"

/* man/commands/NAME.txt. The build turns the texts into C: see man/embed.py. */
struct cmd_text {
	const char *more;     /* paragraphs, separated by an empty line; NULL = none */
	const char *examples; /* one command per line; NULL = none */
};

/* By enum cmd_id; a command without a file has neither. */
extern const struct cmd_text cmd_texts[CMD_ID_END];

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
