/* SPDX-License-Identifier: BSD-2-Clause */
/* The file of --svg. A chart is drawn in memory, and replaces an earlier one only when complete. */
#ifndef XBD_CMD_CHART_FILE_H
#define XBD_CMD_CHART_FILE_H

#include <limits.h>

#include "cmd/cli.h"

struct chart_file {
	FILE *out; /* the caller draws here; NULL without --svg */

	/* private */
	char *text;
	size_t len;
	int fd;		     /* of a pipe, a device or standard output; else -1 */
	char path[PATH_MAX]; /* without symbolic links */
};

/* Before the measurement, so that a wrong path fails early. 0, or CMD_FAILED after a message. */
int chart_file_begin(struct cli *c, struct chart_file *f);
/* Follows a successful begin. Saves the chart if `status` is 0, and returns the exit status. */
int chart_file_end(struct cli *c, struct chart_file *f, int status);

#endif
