/* SPDX-License-Identifier: BSD-2-Clause */
/* Small files of /proc and /sys. Paths are formatted as by printf. */
#ifndef XBD_DEVICE_SYSTEM_FILES_H
#define XBD_DEVICE_SYSTEM_FILES_H

#include <glob.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

struct system_paths {
	glob_t found;
	size_t next;
};

struct system_lines {
	FILE *file;
	char *line;
	size_t room;
};

struct system_paths system_glob(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
struct system_lines system_open(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* These return NULL at the end, and free the iterator then. */
char *system_next_path(struct system_paths *it);
char *system_next_line(struct system_lines *it);

/* Loops over the matches of a pattern, or the lines of a file. Do not leave them early. */
#define SYSTEM_FOR(type, name, begin, next)                                                        \
	for (struct type name##_it = (begin), *name##_once = &name##_it; name##_once;              \
	     name##_once = NULL)                                                                   \
		for (char *name; (name = next(&name##_it));)
#define FOR_PATHS(path, ...)                                                                       \
	SYSTEM_FOR(system_paths, path, system_glob(__VA_ARGS__), system_next_path)
#define FOR_LINES(line, ...)                                                                       \
	SYSTEM_FOR(system_lines, line, system_open(__VA_ARGS__), system_next_line)

/* 0 or negative errno. */
int system_write(const char *text, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* A line of /proc/PID/mountinfo, into which the strings point. */
struct system_mount {
	unsigned id, parent;
	dev_t device;
	const char *point, *source, *options;
	bool propagates;
};

bool system_parse_mount(char *line, struct system_mount *m);
/* Paths in /proc have spaces and other characters in octal: "\040". Returns `text`. */
char *system_unescape(char *text);

#endif
