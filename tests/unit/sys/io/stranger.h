/* SPDX-License-Identifier: BSD-2-Clause */
/* A process of another user that locks a file of the test. Needs root, and cmocka.h before it. */
#ifndef XBD_TEST_STRANGER_H
#define XBD_TEST_STRANGER_H

#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define STRANGER       65534
#define READ_ALL_BYTES 0 /* in place of LOCK_EX or LOCK_SH: a read lock of fcntl() */

/* Returns when it has the lock. */
static inline pid_t stranger_lock(const char *path, int how)
{
	int ready[2], fd;
	pid_t pid;

	if (geteuid())
		skip();
	assert_int_equal(pipe(ready), 0);
	pid = fork();
	if (!pid) {
		if (setgroups(0, NULL) || setgid(STRANGER) || setuid(STRANGER) ||
		    prctl(PR_SET_PDEATHSIG, SIGKILL) || (fd = open(path, O_RDONLY)) < 0 ||
		    (how ? flock(fd, how | LOCK_NB)
			 : fcntl(fd, F_SETLK, &(struct flock){.l_type = F_RDLCK})))
			_exit(1);
		_exit(write(ready[1], "", 1) != 1 || pause());
	}
	close(ready[1]);
	assert_int_equal(read(ready[0], &(char){0}, 1), 1);
	close(ready[0]);
	return pid;
}

static inline void stranger_end(pid_t pid)
{
	assert_false(kill(pid, SIGKILL) || waitpid(pid, NULL, 0) != pid);
}

#endif
