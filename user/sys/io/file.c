/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

/* Length of the directory part, including its slash. */
static int directory_length(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? (int)(slash - path) + 1 : 0;
}

/* A hidden name, so that programs that list the directory skip it. */
static int unique_name(char name[PATH_MAX], const char *path)
{
	unsigned long long random;

	if (getrandom(&random, sizeof(random), 0) < 0)
		return -errno;
	if (snprintf(name, PATH_MAX, "%.*s.new.%llx", directory_length(path), path, random) >=
	    PATH_MAX)
		return -ENAMETOOLONG;
	return 0;
}

/* Completes a change to the directory entry `path`; `result` is that of the system call. */
static int finish_change(int result, int at, const char *path, bool sync, bool *visible)
{
	int fd, err = result ? -errno : 0;
	char dir[PATH_MAX];

	/* After other errors the change may have taken effect: EIO, or a retransmit on NFS. */
	*visible = err != -EACCES && err != -EPERM && err != -EROFS && err != -ENOSPC &&
		   err != -EDQUOT;
	if (err || !sync)
		return err;
	snprintf(dir, sizeof(dir), "%.*s.", directory_length(path), path);
	fd = openat(at, dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	err = fsync(fd) ? -errno : 0;
	close(fd);
	return err;
}

int file_begin(struct new_file *f, int at, const char *path, const char *temporary, mode_t mode)
{
	int flags = O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, err = 0;

	*f = (struct new_file){.at = at, .path = path};
	if (temporary)
		snprintf(f->temporary, sizeof(f->temporary), "%s", temporary);
	else
		err = unique_name(f->temporary, path);
	if (err)
		return err;
	f->fd = openat(at, f->temporary, flags | (temporary ? O_TRUNC : O_EXCL), mode);
	if (f->fd < 0)
		return -errno;
	f->out = fdopen(f->fd, "w");
	if (f->out)
		return 0;
	close(f->fd);
	unlinkat(at, f->temporary, 0);
	return -ENOMEM;
}

int file_commit(struct new_file *f, enum file_flags flags)
{
	bool sync = !(flags & FILE_NO_SYNC), exclusive = flags & FILE_EXCLUSIVE;
	int err = 0;

	if (fflush(f->out) || ferror(f->out) || (sync && fsync(f->fd)))
		err = errno ? -errno : -EIO;
	if (fclose(f->out) && !err)
		err = -errno;
	if (!err)
		err = finish_change(exclusive ? linkat(f->at, f->temporary, f->at, f->path, 0)
					      : renameat(f->at, f->temporary, f->at, f->path),
				    f->at, f->path, sync, &f->visible);
	if (err || exclusive)
		unlinkat(f->at, f->temporary, 0);
	return err;
}

int file_replace(const char *path, const char *text)
{
	struct stat old;
	mode_t mode = stat(path, &old) ? 0644 : old.st_mode & 07777;
	struct new_file f;
	int err = file_begin(&f, AT_FDCWD, path, NULL, mode);

	if (err)
		return err;
	(void)fchmod(f.fd, mode); /* undo the umask; fails only where files have no modes */
	fputs(text, f.out);
	return file_commit(&f, 0);
}

int file_remove(int at, const char *path, bool *visible)
{
	return finish_change(unlinkat(at, path, 0), at, path, true, visible);
}

int file_symlink(const char *target, const char *path)
{
	char temporary[PATH_MAX];
	int err = unique_name(temporary, path);

	if (!err && (symlink(target, temporary) || rename(temporary, path))) {
		err = -errno;
		unlink(temporary);
	}
	return err;
}
