/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Metrics in the text format of Prometheus (version 0.0.4). A family is begun, gets its samples one
 * after the other, and is printed only if it has any.
 */
#ifndef XBD_METRICS_FAMILY_H
#define XBD_METRICS_FAMILY_H

#include <stdbool.h>
#include <stdio.h>

#define METRICS_LABELS_MAX 512

struct family {
	FILE *f;
	char name[96]; /* "xbd_up" */
	const char *type;
	char help[256];
	bool begun;
};

/* `name="value",...` of a sample. What does not fit is left out as a whole. */
struct labels {
	char text[METRICS_LABELS_MAX];
};

/* type: "counter", "gauge" or "histogram". `name` comes without "xbd_". */
void family_begin(struct family *m, FILE *f, const char *type, const char *name, const char *help);
/* suffix: "" or, in a histogram, "_bucket", "_sum", "_count". */
void family_sample(struct family *m, const char *suffix, const struct labels *l, double value);

/* Copy `from` and add a label to it; from may be NULL. */
void labels_add(struct labels *l, const struct labels *from, const char *name, const char *value);

#endif
