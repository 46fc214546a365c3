/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Two file servers that all machines mount, at /nas and /nas2. Only the first has faults. Unlike
 * the files of a machine, theirs need their directories, and each access is a step.
 */
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>

#include "seam.h"
#include "sys/io/foreign.h"
#include "sys/io/lock.h"

PER_SEED struct nas nas;

static bool is_below(const char *path, const char *directory)
{
	const size_t len = strlen(directory);

	return !strncmp(path, directory, len) && (!path[len] || path[len] == '/');
}

bool nas_has(const char *path)
{
	return is_below(path, "/nas") || is_below(path, "/nas2");
}

/* The simulator's own accesses meet no faults. */
static bool has_faults(const char *path)
{
	return self->command && is_below(path, "/nas");
}

uint64_t nas_ready_at(const char *path)
{
	return has_faults(path) ? nas.hung_until : 0;
}

void nas_access(const char *verb, const char *path)
{
	if (!self->command)
		return;
	on_step(verb, path);
	process_step();
	while (nas_ready_at(path) > world.now)
		task_wait(min_u64(nas.hung_until, world.now + NS_S));
}

struct file **nas_list(const char *path)
{
	struct file **list = has_faults(path) && nas.is_absent ? &nas.mount_point : &nas.files;

	for (const char *const *root = (const char *[]){"/nas", "/nas2", NULL}; *root; root++) {
		struct file **at = list;

		while (*at && strcmp((*at)->path, *root))
			at = &(*at)->next;
		if (!*at)
			*(*at = malloc(sizeof(**at))) =
				(struct file){.path = strdup(*root), .type = S_IFDIR};
	}
	return list;
}

int nas_check_change(const char *path)
{
	const struct file *parent =
		file_find(format("%.*s", (int)(strrchr(path, '/') - path), path));

	if (!parent || parent->type != S_IFDIR)
		return fail_with(parent ? ENOTDIR : ENOENT);
	return has_faults(path) && nas.read_only >> self->machine & 1 ? fail_with(EROFS) : 0;
}

int nas_check_step(const char *verb, const char *path)
{
	if (!nas.failing || !has_faults(path) ||
	    fnmatch(nas.failing, format("%s %s", verb, path), FNM_PATHNAME))
		return 0;
	return fail_with(EIO);
}

uint64_t nas_now(void)
{
	return world.now + world.machine[NODES_MAX].wall_ns;
}

ssize_t nas_write(struct file *f, const void *bytes, size_t len)
{
	nas_access("write", f->path);
	if (f->is_stale)
		return fail_with(ESTALE);
	if (has_faults(f->path) && nas.is_full && f->content.len + len > XBD_BLOCK_SIZE)
		return fail_with(ENOSPC);
	buffer_append(&f->content, bytes, len);
	if (has_faults(f->path) && nas.garbles && f->content.len > XBD_BLOCK_SIZE) {
		f->content.bytes[f->content.len - 1] ^= 1;
		nas.garbles = false;
	}
	return (ssize_t)len;
}

int nas_rename(const char *from, const char *to)
{
	const struct file *old;

	nas_access("rename", from);
	old = file_find(to);
	if (!file_find(from))
		return fail_with(ENOENT);
	if (nas_check_change(to) || nas_check_step("rename", from))
		return -1;
	if (old && old->type == S_IFDIR)
		return fail_with(ENOTEMPTY);
	nas_remove(to);
	from = strdup(from);
	for (struct file *f = *nas_list(from); f; f = f->next)
		if (is_below(f->path, from))
			f->path = format("%s%s", to, f->path + strlen(from));
	nas_access("renamed", from);
	return 0;
}

void nas_remove(const char *path)
{
	for (struct file **at = nas_list(path); *at;)
		if (is_below((*at)->path, path)) {
			(*at)->is_stale = true;
			*at = (*at)->next;
		} else {
			at = &(*at)->next;
		}
}

void nas_copy(const char *from, const char *to)
{
	XBD_ASSERT(!is_below(to, from));
	for (const struct file *f = *nas_list(from); f; f = f->next)
		if (is_below(f->path, from)) {
			struct file *copy =
				file_create(format("%s%s", to, f->path + strlen(from)), f->type);

			copy->content = (struct buffer){0};
			if (f->content.len)
				buffer_append(&copy->content, f->content.bytes, f->content.len);
		}
}

static const struct file *find_child(const char *path)
{
	const struct file *last = NULL;

	for (const struct file *f = *nas_list(path); f; f = f->next)
		if (is_below(f->path, path))
			last = f;
	return last;
}

REPLACE(void, foreign_remove_tree, const char *path)
{
	for (const struct file *f; nas_has(path) && (f = find_child(path));) {
		const char *name = f->path;

		nas_access("remove", name);
		if (nas_check_change(name) || nas_check_step("remove", name))
			return;
		nas_remove(name);
	}
}

REPLACE(char *, realpath, const char *path, char *out)
{
	if (nas_has(path))
		nas_access("open", path);
	if (file_find(path))
		return out ? memcpy(out, path, strlen(path) + 1) : strdup(path);
	errno = ENOENT;
	return NULL;
}

/* As on NFS, the lock of a directory does not reach other machines. */
REPLACE(int, lock_try, struct lock *l)
{
	struct descriptor *d = descriptor_find(l->fd);
	const char *name = format("/run/locks%s", d->file->path);
	struct file *lock = file_create(name, S_IFREG);

	if (lock->holder)
		return -EWOULDBLOCK;
	d->file = lock;
	lock->holder = d;
	return 0;
}

STUB(int, rename, renameat(AT_FDCWD, from, AT_FDCWD, to), const char *from, const char *to)
STUB(int, posix_fadvise64, 0, int fd, off64_t at, off64_t len, int advice)
