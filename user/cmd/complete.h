/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What could stand at the end of a command line that is not finished, for the completion of shells.
 * Each possibility is a line; the shell adds files for a line ":files" or ":dirs".
 */
#ifndef XBD_CMD_COMPLETE_H
#define XBD_CMD_COMPLETE_H

#include <stdio.h>

/* Names that only a look at the system gives: "volume", "node", "daemon", "interface". */
typedef void complete_names_fn(void *ctx, const char *kind);

struct completion {
	FILE *f;
	const char *begun;	   /* the word to complete, as far as it is there */
	size_t settled;		   /* bytes of it: in a list, what is before the last name */
	const char *config, *meta; /* if the line says where these are */
	complete_names_fn *names;
	void *ctx;
};

/* words: those behind "xbd"; the last one is to be completed, and may be empty. */
void complete_line(struct completion *c, int nwords, char **words);
/* A possibility, if it begins as the word does. */
void complete_offer(const struct completion *c, const char *word, size_t len);

#endif
