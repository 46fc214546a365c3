/* SPDX-License-Identifier: BSD-2-Clause */
/* The counters of the daemons as tables: what `xbd stats` and `xbd metrics` say about each. */
#ifndef XBD_METRICS_TABLES_H
#define XBD_METRICS_TABLES_H

struct counter_row {
	const char *key, *text; /* key: in the daemon's answer */
};

/* A group of counters in the answer to "stats". */
struct counter_section {
	const char *key;   /* in the answer */
	const char *name;  /* in names of metrics */
	const char *title; /* for people */
	const struct counter_row *rows;
};

/* All of these are ended by a row without a key. */
extern const struct counter_section counter_sections[];
extern const struct counter_row counter_verdicts[]; /* of net.verdict and net.verdict_xdp */
extern const struct counter_row counter_fold[];	    /* of net.fold */
extern const struct counter_row counter_fan_out[];  /* of net.fan_out */

#endif
