/* SPDX-License-Identifier: BSD-2-Clause */
/* For LD_PRELOAD: regular files behave as on a network file system. $FAULT selects how. */
#undef _FORTIFY_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool has_fault(int fd, const char *name)
{
	const char *fault = getenv("FAULT");
	struct stat st;

	return fault && !strcmp(fault, name) && !fstat(fd, &st) && S_ISREG(st.st_mode);
}

ssize_t read(int fd, void *buf, size_t nbytes)
{
	return syscall(SYS_read, fd, buf, nbytes > 7 && has_fault(fd, "short") ? 7 : nbytes);
}

int fsync(int fd)
{
	if (!has_fault(fd, "fsync"))
		return (int)syscall(SYS_fsync, fd);
	errno = EROFS;
	return -1;
}

int close(int fd)
{
	bool fails = has_fault(fd, "close") && fcntl(fd, F_GETFL) & O_WRONLY;
	int res = (int)syscall(SYS_close, fd);

	if (!fails)
		return res;
	errno = EDQUOT;
	return -1;
}
