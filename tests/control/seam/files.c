/* SPDX-License-Identifier: BSD-2-Clause */
/* The files of each machine: a flat list of absolute paths. Files are written from start to end. */
#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <stdarg.h>
#include <stdio_ext.h>
#include <sys/stat.h>

#include "seam.h"
#include "cmd/stdout.h"
#include "sys/io/clock.h"

#define LISTING_MAX  256u
#define FOR_FILES(f) for (struct file *f = world.machine[self->machine].files; f; f = f->next)

static struct file **find_link(const char *path)
{
	struct file **at = nas_has(path) ? nas_list(path) : &world.machine[self->machine].files;
	const size_t len = strlen(path);

	if (nas_has(path) && strchr("/.", path[len - 1]))
		return at; /* any directory */

	while (*at && strcmp((*at)->path, path))
		at = &(*at)->next;
	return at;
}

struct file *file_find(const char *path)
{
	return *find_link(path);
}

struct file *file_create(const char *path, mode_t type)
{
	struct file **at = find_link(path);

	if (!*at) {
		*at = malloc(sizeof(**at));
		**at = (struct file){.path = strdup(path), .type = type};
	}
	return *at;
}

void files_remove_stale_sockets(unsigned machine)
{
	for (struct file **at = &world.machine[machine].files; *at;)
		if ((*at)->type == S_IFSOCK && !(*at)->holder)
			*at = (*at)->next;
		else
			at = &(*at)->next;
}

static const char *resolve(int dir, const char *path)
{
	if (dir == AT_FDCWD || !*path || *path == '/')
		return path;
	return format("%s/%s", descriptor_find(dir)->file->path, path);
}

static struct file *look_up(const char *verb, const char *path)
{
	if (nas_has(path))
		nas_access(verb, path);
	if (!strcmp(path, "/proc/self/mounts") && !file_find(path))
		buffer_append(&file_create(path, S_IFREG)->content, NAS_MOUNTS, strlen(NAS_MOUNTS));
	return file_find(path);
}

static int make_directory(const char *path)
{
	if (nas_has(path) && look_up("create", path))
		return fail_with(EEXIST);
	if (nas_has(path) && nas_check_change(path))
		return -1;
	return !file_create(path, S_IFDIR);
}

REPLACE(int, open64, const char *path, int flags, ...)
{
	struct file *f = strcmp(path, "/dev/null")
				 ? look_up(flags & O_CREAT ? "create" : "open", path)
				 : file_create(path, S_IFCHR);
	struct descriptor *d;

	if (nas_check_step(flags & O_CREAT ? "create" : "open", path))
		return -1;
	if (nas_has(path) && !f && (flags & O_CREAT ? nas_check_change(path) : fail_with(ENOENT)))
		return -1;
	if (f ? flags & O_EXCL : !(flags & (O_CREAT | O_DIRECTORY)))
		return fail_with(f ? EEXIST : ENOENT);
	d = descriptor_new(self, FD_FILE);
	d->file = f ?: file_create(path, flags & O_DIRECTORY ? S_IFDIR : S_IFREG);
	if (flags & O_CREAT)
		d->file->changed_ns = nas_has(path) ? nas_now() : world.now;
	if (flags & O_TRUNC)
		d->file->content.len = 0;
	return d->fd;
}

REPLACE(int, unlink, const char *path)
{
	struct file **at;

	if (!look_up("remove", path))
		return fail_with(ENOENT);
	if (nas_has(path) && nas_check_change(path))
		return -1;
	at = find_link(path);
	*at = (*at)->next;
	return 0;
}

REPLACE(int, renameat, int from_dir, const char *from, int to_dir, const char *to)
{
	struct file *f = file_find(resolve(from_dir, from));

	if (nas_has(from))
		return nas_rename(from, to);
	if (!f)
		return fail_with(ENOENT);
	__wrap_unlink(resolve(to_dir, to));
	f->path = strdup(resolve(to_dir, to));
	return 0;
}

/* Nothing follows such a link. */
REPLACE(int, symlink, const char *target, const char *path)
{
	buffer_append(&file_create(path, S_IFLNK)->content, target, strlen(target));
	return 0;
}

REPLACE(ssize_t, readlink, const char *path, char *target, size_t size)
{
	const struct file *f = file_find(path);

	if (!f || f->type != S_IFLNK)
		return fail_with(ENOENT);
	memcpy(target, f->content.bytes, min_u64(size, f->content.len));
	return (ssize_t)min_u64(size, f->content.len);
}

/* Only to give a temporary file its name, which the caller then unlinks. */
REPLACE(int, linkat, int from_dir, const char *from, int to_dir, const char *to, int flags)
{
	to = resolve(to_dir, to);
	if (file_find(to))
		return fail_with(EEXIST);
	file_create(to, S_IFREG)->content = file_find(resolve(from_dir, from))->content;
	return 0;
}

static int control_lock(struct descriptor *d, int command, struct flock *lock)
{
	const struct descriptor *holder = d->file->holder;
	bool is_foreign = holder && holder->owner != self;

	if (command == F_GETLK)
		lock->l_type = is_foreign ? F_WRLCK : F_UNLCK;
	else if (is_foreign)
		return fail_with(EAGAIN);
	else
		d->file->holder = d;
	return 0;
}

REPLACE(int, fcntl64, int fd, int command, ...)
{
	struct flock *lock;
	va_list ap;

	if (command == F_DUPFD_CLOEXEC && descriptor_find(fd))
		return descriptor_duplicate(fd, self);
	if ((command != F_GETLK && command != F_SETLK) ||
	    !world.machine[self->machine].runs_service)
		return fail_with(EINVAL);
	va_start(ap, command);
	lock = va_arg(ap, struct flock *);
	va_end(ap);
	return control_lock(descriptor_find(fd), command, lock);
}

/* These two begin at the start of the file, and the first replaces it. */
REPLACE(ssize_t, pwrite64, int fd, const void *bytes, size_t len, off64_t at)
{
	XBD_ASSERT(!at);
	descriptor_find(fd)->file->content.len = 0;
	return write(fd, bytes, len);
}

REPLACE(ssize_t, pread64, int fd, void *bytes, size_t len, off64_t at)
{
	XBD_ASSERT(!at && !descriptor_find(fd)->position);
	return read(fd, bytes, len);
}

REPLACE(int, fsync, int fd)
{
	const struct descriptor *d = descriptor_find(fd);

	return d && d->kind == FD_FILE ? nas_check_step("sync", d->file->path) : 0;
}

static int describe(const struct file *f, struct stat64 *st)
{
	if (!f)
		return fail_with(ENOENT);
	*st = (struct stat64){.st_mode = f->type | 0600,
			      .st_ino = (uintptr_t)f,
			      .st_size = (off_t)f->content.len,
			      .st_mtim = timespec_from_ns(f->changed_ns)};
	return 0;
}

REPLACE(int, scandir64, const char *dir, struct dirent64 ***out,
	int (*filter)(const struct dirent64 *),
	int (*compare)(const struct dirent64 **, const struct dirent64 **))
{
	struct dirent64 **list = malloc(LISTING_MAX * sizeof(struct dirent64 *)), entry = {0};
	size_t len = strlen(dir) - (strrchr(dir, '/')[1] == 0), n = 0;
	const struct file *own = look_up("list", dir);

	if (nas_check_step("list", dir))
		return -1;
	if (nas_has(dir) && (!own || own->type != S_IFDIR))
		return fail_with(own ? ENOTDIR : ENOENT);
	for (struct file *f = nas_has(dir) ? *nas_list(dir) : world.machine[self->machine].files; f;
	     f = f->next) {
		if (strncmp(f->path, dir, len) || strrchr(f->path, '/') != f->path + len)
			continue;
		XBD_ASSERT(n < LISTING_MAX);
		snprintf(entry.d_name, sizeof(entry.d_name), "%s", f->path + len + 1);
		if (!filter || filter(&entry))
			list[n++] = memcpy(malloc(sizeof(entry)), &entry, sizeof(entry));
	}
	if (compare)
		qsort(list, n, sizeof(struct dirent64 *), (comparison_fn_t)compare);
	*out = list;
	return (int)n;
}

REPLACE(int, glob64, const char *pattern, int flags, int (*on_error)(const char *, int),
	glob64_t *out)
{
	*out = (glob64_t){.gl_pathv = calloc(LISTING_MAX + 1, sizeof(char *))};
	FOR_FILES (f)
		if (out->gl_pathc < LISTING_MAX && !fnmatch(pattern, f->path, FNM_PATHNAME))
			out->gl_pathv[out->gl_pathc++] = f->path;
	return out->gl_pathc ? 0 : GLOB_NOMATCH;
}

static ssize_t read_stream(void *fd, char *bytes, size_t len)
{
	return read((int)(intptr_t)fd, bytes, len);
}

static ssize_t write_stream(void *fd, const char *bytes, size_t len)
{
	return write((int)(intptr_t)fd, bytes, len);
}

static int close_stream(void *fd)
{
	return close((int)(intptr_t)fd);
}

FILE *file_stream(int fd, const char *mode)
{
	cookie_io_functions_t functions = {read_stream, write_stream, NULL, close_stream};
	FILE *f = fd < 0 ? NULL : fopencookie((void *)(intptr_t)fd, mode, functions);

	if (f)
		__fsetlocking(f, FSETLOCKING_BYCALLER);
	return f;
}

REPLACE(FILE *, fopen64, const char *path, const char *mode)
{
	return file_stream(__wrap_open64(path, *mode == 'r' ? 0 : O_CREAT | O_TRUNC), mode);
}

STUB(FILE *, fdopen, file_stream(fd, mode), int fd, const char *mode)
STUB(int, openat64, __wrap_open64(resolve(dir, path), flags), int dir, const char *path, int flags,
     ...)
STUB(int, unlinkat, unlink(resolve(dir, path)), int dir, const char *path, int flags)
STUB(int, remove, unlink(path), const char *path)
STUB(int, mkdirat, !file_create(resolve(dir, path), S_IFDIR), int dir, const char *path,
     mode_t mode)
STUB(int, mkdir, make_directory(path), const char *path, mode_t mode)
STUB(int, rmdir, fail_with(file_find(path) ? ENOTEMPTY : ENOENT), const char *path)
STUB(int, ftruncate64, 0, int fd, off64_t len)
STUB(int, access, look_up("open", path) ? 0 : fail_with(ENOENT), const char *path, int mode)
STUB(int, stat64, describe(look_up("open", path), st), const char *path, struct stat64 *st)
STUB(int, fstat64, describe(descriptor_find(fd) ? descriptor_find(fd)->file : NULL, st), int fd,
     struct stat64 *st)
STUB(int, lstat64, describe(file_find(path), st), const char *path, struct stat64 *st)
STUB(int, fstatat64, describe(file_find(resolve(dir, path)), st), int dir, const char *path,
     struct stat64 *st, int flags)
STUB(int, statx, fail_with(ENOENT), int dir, const char *path, int flags, unsigned mask,
     struct statx *st)
STUB(DIR *, opendir, (errno = ENOENT, NULL), const char *path)
STUB(void, globfree64, free(found->gl_pathv), glob64_t *found)
STUB(int, fchmod, 0, int fd, mode_t mode)
STUB(int, fchown, 0, int fd, uid_t user, gid_t group)
STUB(int, fchmodat, 0, int dir, const char *path, mode_t mode, int flags)
STUB(void, stdout_begin, (void)0, void)
STUB(bool, stdout_is_shared_with, false, int fd)
