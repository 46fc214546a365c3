/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/waiting.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "base/guard.h"
#include "sys/config/paths.h"
#include "sys/io/foreign.h"

#define PREFIX	   "export-"
#define SUFFIX	   ".wait"
#define STALL	   ".stall"
#define STANDBY	   "standby: " /* before the reason */
#define LINE_BYTES 1200

static bool make_path(char path[PATH_MAX], const struct waiting *w)
{
	int n = snprintf(path, PATH_MAX, "%s/" PREFIX "%s%s", w->run_dir, w->volume,
			 w->is_second ? STALL : SUFFIX);

	return n > 0 && n < PATH_MAX;
}

static int create_locked(struct waiting *w, bool is_second)
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	char path[PATH_MAX];
	int fd = -1;

	w->is_second = is_second;
	if (make_path(path, w) && !path_make_dir_of(path))
		fd = foreign_open(AT_FDCWD, path, O_RDWR | O_CREAT, 0600);
	if (fd >= 0 && fcntl(fd, F_SETLK, &lock)) { /* another one waits for the same volume */
		close(fd);
		fd = -1;
	}
	return fd;
}

void waiting_report(struct waiting *w, bool standby, const char *why)
{
	char path[PATH_MAX], line[LINE_BYTES];
	int n = snprintf(line, sizeof(line), "%s%.1100s\n", standby ? STANDBY : "", why ?: "");

	if (!why && !w->is_reported)
		return;
	if (why && (!w->is_reported || w->fd < 0))
		w->fd = create_locked(w, false);
	if (why && w->fd < 0 && GUARD(WAIT_HIDES_NO_STALL, !standby))
		w->fd = create_locked(w, true);
	w->is_reported = why;
	if (w->fd >= 0 && !why) {
		(void)(make_path(path, w) && unlink(path));
		close(w->fd);
	} else if (w->fd >= 0 && pwrite(w->fd, line, (size_t)n, 0) == n) {
		(void)!ftruncate(w->fd, n);
	}
}

/* What the file of an export says; false = nobody waits there any more. */
static bool read_line(const struct waiting *w, char line[LINE_BYTES])
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	char path[PATH_MAX];
	ssize_t n = -1;
	int fd = make_path(path, w) ? foreign_open(AT_FDCWD, path, O_RDONLY, 0) : -1;

	if (fd < 0)
		return false;
	if (!fcntl(fd, F_GETLK, &lock) && lock.l_type != F_UNLCK)
		n = pread(fd, line, LINE_BYTES - 1, 0);
	close(fd);
	line[n > 0 ? n : 0] = 0;
	line[strcspn(line, "\n")] = 0;
	return n > 0;
}

static int is_wait_file(const struct dirent *e)
{
	const char *suffix = strrchr(e->d_name, '.') ?: "";

	return !strncmp(e->d_name, PREFIX, strlen(PREFIX)) &&
	       (!strcmp(suffix, SUFFIX) || !strcmp(suffix, STALL));
}

void waiting_list(struct waiting_list *out, const char *run_dir, const char *volume)
{
	struct dirent **e = NULL;
	int n = scandir(run_dir, &e, is_wait_file, alphasort);
	char line[LINE_BYTES];

	*out = (struct waiting_list){.at = n > 0 ? calloc((size_t)n, sizeof(*out->at)) : NULL};
	for (int i = 0; i < n; free(e[i++])) {
		char *name = e[i]->d_name + strlen(PREFIX), *suffix = strrchr(name, '.');
		const struct waiting file = {run_dir, name, .is_second = !strcmp(suffix, STALL)};
		struct waiting_export *w;

		*suffix = 0;
		if (!out->at || (volume && strcmp(volume, name)) || !read_line(&file, line))
			continue;
		w = &out->at[out->n++];
		w->standby = !strncmp(line, STANDBY, strlen(STANDBY));
		snprintf(w->name, sizeof(w->name), "%.*s", XBD_NAME_MAX, name);
		snprintf(w->why, sizeof(w->why), "%s", line + (w->standby ? strlen(STANDBY) : 0));
	}
	free(e);
}
