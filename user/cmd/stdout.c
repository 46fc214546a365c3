/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/stdout.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio_ext.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/io/file.h"

static int first_error; /* stdio keeps only a flag */

static ssize_t write_output(void *cookie, const char *data, size_t len)
{
	int err = file_write_all(STDOUT_FILENO, data, len);

	first_error = first_error ?: err;
	return err ? 0 : (ssize_t)len;
}

/* Else the next file that is opened, perhaps a store, gets the output. I/O still gives EBADF. */
static void reserve_closed_descriptors(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0)
			(void)open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

void stdout_begin(void)
{
	FILE *f = fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_output});

	reserve_closed_descriptors();
	signal(SIGXFSZ, SIG_IGN); /* EFBIG gets a message, and temporary files are removed */
	if (!f)
		return;
	if (isatty(STDOUT_FILENO) || __flbf(stdout) || __fbufsize(stdout) == 1) /* or stdbuf(1) */
		setlinebuf(f);
	stdout = f;
}

int stdout_end(void)
{
	int fd;

	if (fflush(stdout) || ferror(stdout))
		return first_error ?: -EIO;
	/* NFS and FUSE report failed writes when any descriptor of the file is closed. */
	fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
	return fd >= 0 && close(fd) ? -errno : 0;
}

bool stdout_is_shared_with(int fd)
{
	struct stat a, b;

	return !fstat(STDOUT_FILENO, &a) && !fstat(fd, &b) && !S_ISCHR(a.st_mode) &&
	       a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}
