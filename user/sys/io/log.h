/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Lines of a daemon on standard error, "xbdd[a]: text", and its word to whoever started it. Where
 * standard error is systemd's journal they are entries with a priority and fields. Used by daemons
 * only: libraries never log. A flood is cut: LOG_BURST lines in LOG_PERIOD_MS, then one line that
 * says how many were left out. Each event and priority is counted by itself, so that the routine
 * lines of many shards do not push out a rare one or a warning.
 */
#ifndef XBD_IO_LOG_H
#define XBD_IO_LOG_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_BURST     100u
#define LOG_PERIOD_MS 10000u
#define LOG_KINDS_MAX 64u

enum log_speaker {
	LOG_NODE,
	LOG_EXPORT,
	LOG_MANAGER,
	LOG_AGENT,
	LOG_HOST,
	LOG_WORKER,
	LOG_SERVICE
};

/* name: of the node or of the volume; it is copied. quiet: log_info says nothing. */
void log_open(enum log_speaker who, const char *name, bool quiet);

/* One of the volumes of a process. Its lines have its name, and are counted by themselves. */
struct log_source {
	const char *name;
	char last_warning[512];

	/* private; starts zeroed */
	uint64_t period_ms; /* when the running period began */
	unsigned nkinds, left_out;
	struct log_kind {
		char event[32];
		int priority;
		unsigned lines; /* in the running period */
	} kinds[LOG_KINDS_MAX];
};
/* The lines from now on are those of *s; NULL = of the process. Returns the one before. */
struct log_source *log_select(struct log_source *s);

/* What a line is about, for the journal's fields. Members may be missing: NULL, or shard 0. */
struct log_subject {
	const char *event; /* one word for each kind of event: "replica-down" */
	const char *node;
	uint32_t shard;
};
/* Holds for the lines from now on; NULL ends it. The caller keeps *s until then. */
void log_about(const struct log_subject *s);

__attribute__((format(printf, 1, 2))) void log_info(const char *fmt, ...);
/* Something is wrong: shown also when quiet. */
__attribute__((format(printf, 1, 2))) void log_warn(const char *fmt, ...);

/* One line "what: why"; without a why, the text of err. Returns err. */
int log_failed(int err, const char *what, const char *why);

/*
 * The daemon serves: prints "ready TEXT" as one line on standard output and, where systemd waits
 * for it (NOTIFY_SOCKET), tells systemd.
 */
void log_ready(const char *text);
/* Only the line. It goes to the log if printing it would block. */
void log_print_ready(const char *text);

#endif
