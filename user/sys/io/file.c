/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"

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
	int err = 0;

	*f = (struct new_file){.at = at, .path = path};
	if (temporary)
		snprintf(f->temporary, sizeof(f->temporary), "%s", temporary);
	else
		err = unique_name(f->temporary, path);
	if (err)
		return err;
	if (temporary) /* whatever was left there is not opened */
		(void)unlinkat(at, temporary, 0);
	f->fd = openat(at, f->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	if (f->fd < 0)
		return -errno;
	f->out = fdopen(f->fd, "w");
	if (f->out)
		return 0;
	close(f->fd);
	unlinkat(at, f->temporary, 0);
	return -ENOMEM;
}

/* NFS lacks RENAME_NOREPLACE, and FAT lacks links. */
static int take_free_name(const struct new_file *f)
{
	const int res = linkat(f->at, f->temporary, f->at, f->path, 0);

	if (!res || errno != EPERM)
		return res;
	return renameat2(f->at, f->temporary, f->at, f->path, RENAME_NOREPLACE);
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
		err = finish_change(exclusive ? take_free_name(f)
					      : renameat(f->at, f->temporary, f->at, f->path),
				    f->at, f->path, sync, &f->visible);
	if (err || exclusive)
		unlinkat(f->at, f->temporary, 0);
	return err;
}

void file_abort(struct new_file *f)
{
	fclose(f->out);
	unlinkat(f->at, f->temporary, 0);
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
	/* NOLINTNEXTLINE(clang-analyzer-unix.Stream): errno is not 0 after a failure */
	fputs(text, f.out);
	return file_commit(&f, 0);
}

int file_remove(int at, const char *path, bool *visible)
{
	return finish_change(unlinkat(at, path, 0), at, path, true, visible);
}

int file_move(const char *from, const char *to)
{
	return finish_change(rename(from, to), AT_FDCWD, to, true, &(bool){false});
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

/* After a failed read or write. EINTR stays an error, as only a request to stop causes it. */
static bool await_ready(int fd, short events)
{
	return errno == EAGAIN && poll(&(struct pollfd){.fd = fd, .events = events}, 1, -1) > 0;
}

int file_write_all(int fd, const void *data, size_t len)
{
	for (size_t at = 0; at < len;) {
		ssize_t n = write(fd, (const char *)data + at, len - at);

		if (n > 0)
			at += (size_t)n;
		else if (!n || !await_ready(fd, POLLOUT))
			return n ? -errno : -EIO;
	}
	return 0;
}

ssize_t file_read_all(int fd, void *data, size_t len)
{
	size_t at = 0;

	while (at < len) {
		ssize_t n = read(fd, (char *)data + at, len - at);

		if (!n)
			break;
		if (n > 0)
			at += (size_t)n;
		else if (!await_ready(fd, POLLIN))
			return -errno;
	}
	return (ssize_t)at;
}

/* EROFS is a failure: ext4 returns it after an error has made the file system read-only. */
int file_sync(int fd)
{
	return fsync(fd) && errno != EINVAL ? -errno : 0;
}

int file_error(int err)
{
	switch (-err) {
	case ENOSPC:
	case EDQUOT:
	case EFBIG:
		return -XBD_EFILEFULL;
	case EPERM:
		return -EACCES;
	case 0:
	case EACCES:
	case EINTR:
	case ENOENT:
	case ENOMEM:
		return err;
	default:
		return -err >= XBD_EFENCED ? err : -XBD_EFILE;
	}
}

int system_error(int err)
{
	switch (-err) {
	case E2BIG:
	case EBADMSG:
	case EFBIG:
	case EHOSTDOWN:
	case EHOSTUNREACH:
	case EINPROGRESS:
	case EKEYREJECTED:
	case ELOOP:
	case EMEDIUMTYPE:
	case ENODATA:
	case ENOKEY:
	case ENOSPC:
	case ENOTCONN:
	case EOPNOTSUPP:
	case EUCLEAN:
		return -EIO;
	default:
		return err;
	}
}

int file_fail(char *why, size_t why_size, int err, const char *verb, const char *path)
{
	bool is_full = err == -ENOSPC || err == -EDQUOT;

	return text_why(why, why_size, file_error(err), "cannot %s %s: %s%s", verb, path,
			xbd_strerror(err), is_full ? "; free space on its file system" : "");
}
