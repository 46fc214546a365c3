/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/chart_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/io/file.h"
#include "cmd/stdout.h"

static int open_target(struct chart_file *f, const char *path)
{
	struct new_file probe;
	struct stat st;
	int err;

	if (!*path)
		return -ENOENT;
	if (!lstat(path, &st)) {
		/* O_CREAT is for a dangling link. */
		f->fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
		if (f->fd < 0 || fstat(f->fd, &st))
			return -errno;
		if (!S_ISREG(st.st_mode) || stdout_is_shared_with(f->fd) ||
		    !realpath(path, f->path))
			return 0;
		close(f->fd);
		f->fd = -1;
	} else if (errno == ENOENT) {
		snprintf(f->path, sizeof(f->path), "%s", path);
	} else {
		return -errno;
	}
	err = file_begin(&probe, AT_FDCWD, f->path, NULL, 0600);
	if (!err)
		file_abort(&probe);
	return err;
}

int chart_file_begin(struct cli *c, struct chart_file *f)
{
	const char *path = cmd_opt(&c->line, "svg");
	int err;

	*f = (struct chart_file){.fd = -1};
	if (!path)
		return 0;
	err = open_target(f, path);
	f->out = err ? NULL : open_memstream(&f->text, &f->len);
	if (f->out)
		return 0;
	if (f->fd >= 0)
		close(f->fd);
	return cli_file_error(c, err ?: -ENOMEM, "write", path);
}

static int save_chart(const struct chart_file *f)
{
	if (f->fd < 0)
		return file_replace(f->path, f->text);
	fflush(stdout);
	return file_write_all(stdout_is_shared_with(f->fd) ? STDOUT_FILENO : f->fd, f->text, f->len)
		       ?: file_sync(f->fd);
}

int chart_file_end(struct cli *c, struct chart_file *f, int status)
{
	int err;

	if (!f->out)
		return status;
	err = ferror(f->out) ? -ENOMEM : 0;
	if (fclose(f->out))
		err = -ENOMEM;
	if (!err && !status)
		err = save_chart(f);
	if (f->fd >= 0 && close(f->fd) && !err)
		err = -errno;
	free(f->text);
	return err && !status ? cli_file_error(c, err, "write", cmd_opt(&c->line, "svg")) : status;
}
