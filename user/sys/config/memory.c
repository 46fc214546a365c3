/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/memory.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"

#define MIB	    (1ull << 20)
#define CACHE_MIN   (256 * MIB)
#define CACHE_MAX   (1ull << 40)
#define MEMORY_PART 16u /* for all stores together: the machine may also run guests */

/* What follows `key` on the first line that contains it; "" = there is none. */
static const char *find_value(const char *dir, const char *name, const char *key,
			      char line[PATH_MAX])
{
	const char *at = NULL;
	FILE *f = NULL;

	if (snprintf(line, PATH_MAX, "%s/%s", dir, name) < PATH_MAX)
		f = fopen(line, "re");
	if (!f)
		return "";
	while (!at && fgets(line, PATH_MAX, f))
		at = strstr(line, key);
	fclose(f);
	if (!at)
		return "";
	line[strcspn(line, "\n")] = 0;
	return at + strlen(key);
}

static uint64_t read_limit(const char *dir, const char *name)
{
	char line[PATH_MAX];

	return strtoull(find_value(dir, name, "", line), NULL, 10) ?: UINT64_MAX; /* or "max" */
}

/* The lowest limit of this process's cgroup and its ancestors, in one hierarchy. */
static uint64_t find_cgroup_limit(const char *root, const char *key, const char *mount)
{
	char line[PATH_MAX], dir[2 * PATH_MAX];
	const char *group = find_value(root, "proc/self/cgroup", key, line);
	size_t top = strlen(root) + strlen(mount);
	uint64_t limit = UINT64_MAX;

	snprintf(dir, sizeof(dir), "%s%s/%s/", root, mount, group);
	for (char *slash; (slash = strrchr(dir, '/')) && slash >= dir + top;) {
		*slash = 0;
		limit = min_u64(limit, read_limit(dir, "memory.max"));
		limit = min_u64(limit, read_limit(dir, "memory.high"));
		limit = min_u64(limit, read_limit(dir, "memory.limit_in_bytes"));
	}
	return limit;
}

/* 0 = not known. */
static uint64_t find_memory(const char *root)
{
	char line[PATH_MAX];
	uint64_t kib = strtoull(find_value(root, "proc/meminfo", "MemTotal:", line), NULL, 10);
	uint64_t v2 = find_cgroup_limit(root, "0::/", "/sys/fs/cgroup");
	uint64_t v1 = find_cgroup_limit(root, ":memory:/", "/sys/fs/cgroup/memory");

	return min_u64(kib * 1024, min_u64(v1, v2));
}

/* Files that match the pattern, in which * stands for any name but `own`. */
static unsigned count_others(const char *dir, const char *prefix, const char *own,
			     const char *suffix)
{
	char pattern[32], own_file[32 + XBD_NAME_MAX];
	DIR *d = opendir(dir);
	unsigned n = 0;

	if (!d)
		return 0;
	snprintf(pattern, sizeof(pattern), "%s*%s", prefix, suffix);
	snprintf(own_file, sizeof(own_file), "%s%s%s", prefix, own, suffix);
	for (const struct dirent *e; (e = readdir(d));)
		n += !fnmatch(pattern, e->d_name, FNM_PERIOD) && strcmp(e->d_name, own_file) != 0;
	closedir(d);
	return n;
}

/* Stores with a file of settings count before they have started. */
static uint64_t count_stores(const struct xbd_conf *c)
{
	char dir[CONF_PATH_MAX];
	unsigned configured = 0, running = count_others(c->run_dir, "node-", c->node.name, ".sock");

	if (!conf_node_dir(c->etcd.source[0] ? c->etcd.source : NULL, dir, sizeof(dir)))
		configured = count_others(dir, "", c->node.name, ".conf");
	return 1 + max_u64(configured, running);
}

uint64_t conf_table_cache(const struct xbd_conf *c, const char *root)
{
	uint64_t share;

	if (c->node.table_cache != CONF_AUTO)
		return c->node.table_cache;
	share = find_memory(root) / MEMORY_PART / count_stores(c);
	return clamp_u64(share / MIB * MIB, CACHE_MIN, CACHE_MAX);
}
