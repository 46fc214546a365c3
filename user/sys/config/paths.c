/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/config/config.h"

int path_make_dir_at(int at, const char *dir)
{
	struct stat made;
	int fd;

	if (mkdirat(at, dir, 0755))
		return -errno;
	/* The owner of the parent may have put a link there meanwhile. */
	fd = openat(at, dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return 0;
	if (!fstat(fd, &made)) /* an inherited set-group-ID bit stays */
		(void)fchmod(fd, (made.st_mode & 07777) | 0755);
	close(fd);
	return 0;
}

static int make_one(const char *dir)
{
	struct stat st;

	if (!path_make_dir_at(AT_FDCWD, dir))
		return 0;
	/* a directory that exists may be in a place where nothing can be made */
	return !stat(dir, &st) && S_ISDIR(st.st_mode) ? 0 : -errno;
}

int path_make_dir(const char *dir)
{
	char path[CONF_PATH_MAX];
	int err = 0;

	if (snprintf(path, sizeof(path), "%s", dir) >= (int)sizeof(path))
		return -ENAMETOOLONG;
	for (char *slash = strchr(path + 1, '/'); slash && !err; slash = strchr(slash + 1, '/')) {
		*slash = 0;
		err = make_one(path);
		*slash = '/';
	}
	return err ? err : make_one(path);
}

int path_make_dir_of(const char *file)
{
	char dir[CONF_PATH_MAX];
	const char *slash = strrchr(file, '/');

	if (!slash || slash == file)
		return 0;
	if ((size_t)(slash - file) >= sizeof(dir))
		return -ENAMETOOLONG;
	snprintf(dir, sizeof(dir), "%.*s", (int)(slash - file), file);
	return path_make_dir(dir);
}
