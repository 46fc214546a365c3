/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/waiting.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/paths.h"
#include "host/tree.h"

#define PREFIX	   "export-"
#define SUFFIX	   ".wait"
#define STANDBY	   "standby: " /* before the reason */
#define LINE_BYTES 1200

static bool make_path(char path[PATH_MAX], const char *run_dir, const char *volume)
{
	int n = snprintf(path, PATH_MAX, "%s/" PREFIX "%s" SUFFIX, run_dir, volume);

	return n > 0 && n < PATH_MAX;
}

int waiting_begin(const char *run_dir, const char *volume)
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	char path[PATH_MAX];
	int fd;

	if (!make_path(path, run_dir, volume) || path_make_dir_of(path))
		return -1;
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd >= 0 && fcntl(fd, F_SETLK, &lock)) { /* another one waits for the same volume */
		close(fd);
		fd = -1;
	}
	return fd;
}

void waiting_tell(int fd, bool standby, const char *why)
{
	char line[LINE_BYTES];
	int n = snprintf(line, sizeof(line), "%s%s\n", standby ? STANDBY : "", why);

	if (fd >= 0 && n > 0 && n < LINE_BYTES && pwrite(fd, line, (size_t)n, 0) == n)
		(void)!ftruncate(fd, n);
}

void waiting_end(int fd, const char *run_dir, const char *volume)
{
	char path[PATH_MAX];

	if (fd < 0)
		return;
	if (make_path(path, run_dir, volume))
		(void)unlink(path);
	close(fd);
}

/* What the file of an export says; false = nobody waits there any more. */
static bool read_line(const char *run_dir, const char *volume, char line[LINE_BYTES])
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	char path[PATH_MAX];
	ssize_t n = -1;
	int fd = make_path(path, run_dir, volume) ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	if (fd < 0)
		return false;
	if (!fcntl(fd, F_GETLK, &lock) && lock.l_type != F_UNLCK)
		n = pread(fd, line, LINE_BYTES - 1, 0);
	close(fd);
	line[n > 0 ? n : 0] = 0;
	line[strcspn(line, "\n")] = 0;
	return n > 0;
}

void waiting_list(struct waiting_list *out, const char *run_dir, const char *volume)
{
	struct tree_names names = tree_list("%s", run_dir);
	const size_t prefix = strlen(PREFIX), suffix = strlen(SUFFIX);
	char line[LINE_BYTES];

	*out = (struct waiting_list){.at = calloc(names.n + 1, sizeof(*out->at))};
	for (size_t i = 0; out->at && i < names.n; i++) {
		struct waiting_export *w = &out->at[out->n];
		char *name = names.name[i];
		size_t len = strlen(name);

		if (len <= prefix + suffix || strncmp(name, PREFIX, prefix) ||
		    strcmp(name + len - suffix, SUFFIX))
			continue;
		name[len - suffix] = 0;
		if ((volume && strcmp(volume, name + prefix)) ||
		    !read_line(run_dir, name + prefix, line))
			continue;
		w->standby = !strncmp(line, STANDBY, strlen(STANDBY));
		snprintf(w->name, sizeof(w->name), "%s", name + prefix);
		snprintf(w->why, sizeof(w->why), "%s", line + (w->standby ? strlen(STANDBY) : 0));
		out->n++;
	}
	tree_free(&names);
}
