/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/tree.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"

#define NUMBER_MAX 65535u

/* `path` from the arguments behind `fmt`; a path that is too long exists nowhere. */
#define MAKE_PATH(path, fmt)                                                                       \
	do {                                                                                       \
		va_list ap;                                                                        \
		va_start(ap, fmt);                                                                 \
		if (vsnprintf(path, sizeof(path), fmt, ap) >= (int)sizeof(path))                   \
			(path)[0] = 0;                                                             \
		va_end(ap);                                                                        \
	} while (0)

static bool read_line(char *buf, size_t size, const char *path)
{
	FILE *f = fopen(path, "re");
	bool ok;

	buf[0] = 0;
	if (!f)
		return false;
	ok = fgets(buf, (int)size, f);
	fclose(f);
	buf[ok ? strcspn(buf, "\n") : 0] = 0;
	return ok;
}

bool tree_line(char *buf, size_t size, const char *fmt, ...)
{
	char path[PATH_MAX];

	MAKE_PATH(path, fmt);
	return read_line(buf, size, path);
}

int64_t tree_number(int64_t otherwise, const char *fmt, ...)
{
	char path[PATH_MAX], text[32], *end;
	long long v;

	MAKE_PATH(path, fmt);
	if (!read_line(text, sizeof(text), path))
		return otherwise;
	v = strtoll(text, &end, 10);
	return end == text ? otherwise : v;
}

bool tree_exists(const char *fmt, ...)
{
	char path[PATH_MAX];

	MAKE_PATH(path, fmt);
	return !access(path, F_OK);
}

static int is_visible(const struct dirent *e)
{
	return e->d_name[0] != '.';
}

struct tree_names tree_list(const char *fmt, ...)
{
	struct tree_names names = {0};
	struct dirent **entry;
	char path[PATH_MAX];
	int n;

	MAKE_PATH(path, fmt);
	n = scandir(path, &entry, is_visible, alphasort);
	if (n < 0)
		return names;
	names.name = calloc((size_t)n + 1, sizeof(*names.name));
	XBD_ASSERT(names.name);
	for (int i = 0; i < n; i++) {
		names.name[names.n++] = strdup(entry[i]->d_name);
		XBD_ASSERT(names.name[i]);
		free(entry[i]);
	}
	free(entry);
	return names;
}

void tree_free(struct tree_names *names)
{
	for (size_t i = 0; i < names->n; i++)
		free(names->name[i]);
	free(names->name);
	*names = (struct tree_names){0};
}

const char *tree_last(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? slash + 1 : path;
}

void tree_link(char *buf, size_t size, const char *fmt, ...)
{
	char path[PATH_MAX], target[PATH_MAX];
	ssize_t n;

	MAKE_PATH(path, fmt);
	n = readlink(path, target, sizeof(target) - 1);
	target[n < 0 ? 0 : n] = 0;
	snprintf(buf, size, "%s", tree_last(target));
}

/* The disk of NVMe multipath belongs to a subsystem, which only links to its controllers. */
static int32_t find_subsystem_numa(const char *dir)
{
	struct tree_names names = tree_list("%s", dir);
	int32_t numa = -1;
	bool is_first = true;

	for (size_t i = 0; i < names.n; i++) {
		int32_t own;

		if (!tree_exists("%s/%s/cntlid", dir, names.name[i]))
			continue;
		own = (int32_t)tree_number(-1, "%s/%s/numa_node", dir, names.name[i]);
		numa = is_first || own == numa ? own : -1;
		is_first = false;
	}
	tree_free(&names);
	return numa;
}

int32_t tree_numa(const char *root, const char *device)
{
	char top[PATH_MAX], dir[PATH_MAX], sys[PATH_MAX];
	size_t len;

	snprintf(sys, sizeof(sys), "%s/sys", root);
	if (!realpath(sys, top) || !realpath(device, dir))
		return -1;
	len = strlen(top);
	while (strlen(dir) > len && !strncmp(dir, top, len)) {
		if (tree_exists("%s/numa_node", dir))
			return (int32_t)tree_number(-1, "%s/numa_node", dir);
		if (tree_exists("%s/subsysnqn", dir))
			return find_subsystem_numa(dir);
		*strrchr(dir, '/') = 0;
	}
	return -1;
}

bool tree_numbers(const char *list, tree_number_fn *fn, void *ctx)
{
	while (*list) {
		unsigned long first, last;
		char *end;

		if (!isdigit((unsigned char)*list))
			return false;
		first = last = strtoul(list, &end, 10);
		if (*end == '-' && isdigit((unsigned char)end[1]))
			last = strtoul(end + 1, &end, 10);
		if (last > NUMBER_MAX || first > last || (*end && *end != ','))
			return false;
		for (; first <= last; first++)
			fn(ctx, (uint32_t)first);
		list = end + (*end == ',');
	}
	return true;
}
