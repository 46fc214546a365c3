/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A login costs etcd a bcrypt hash, so the processes of one user on a host share a token. It is in
 * etcd-token.UID in own_run_dir(), after a line that tells what it is for. A login locks that file.
 */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/time.h"
#include "control/meta/etcd_private.h"
#include "sys/io/clock.h"
#include "sys/io/foreign.h"

#define PASSWORD_MAX 256
#define SHARED_MAX   4096
#define SHARED_S     60 /* a restored etcd blocks on a token from its future */

/* The first line of its file; read each time, so that it can be changed. */
static json_t *read_password(const char *path)
{
	char line[PASSWORD_MAX];
	FILE *f = fopen(path, "re");
	json_t *o = f && fgets(line, sizeof(line), f) ? json_stringn(line, strcspn(line, "\r\n"))
						      : NULL;

	if (f)
		fclose(f);
	explicit_bzero(line, sizeof(line));
	return o;
}

static int authenticate(struct etcd_client *c, const char *member, unsigned timeout_ms)
{
	json_t *request = json_pack("{s:s, s:o}", "name", c->conf.user, "password",
				    read_password(c->conf.password_file));
	struct etcd_call call = {.method = "auth/authenticate", .request = request};
	const char *token;
	int err;

	if (!request)
		return text_why(c->said, sizeof(c->said), -EACCES,
				"cannot read a password from the first line of etcd.password_file");
	free(c->token);
	c->token = NULL;
	err = etcd_post(c, member, &call, timeout_ms);
	json_decref(request);
	if (err == -EIO && strstr(c->said, "not enabled")) /* hosts are set up before etcd is */
		err = 0;
	token = json_string_value(json_object_get(call.answer, "token"));
	if (token && !strpbrk(token, "\r\n"))
		c->token = strdup(token);
	json_decref(call.answer);
	return err;
}

/* Negative = there is none. Other users may write to the directory. */
static int open_shared(const struct etcd_client *c)
{
	char dir[CONF_PATH_MAX], path[CONF_PATH_MAX + 32];
	struct stat st;
	int fd;

	if (!*c->run_dir)
		return -1;
	own_run_dir(c->run_dir, dir, sizeof(dir));
	snprintf(path, sizeof(path), "%s/etcd-token.%u", dir, geteuid());
	fd = foreign_open(AT_FDCWD, path, O_RDWR | O_CREAT, 0600);
	if (fd < 0 || (!fstat(fd, &st) && st.st_mode == (S_IFREG | 0600) && st.st_uid == geteuid()))
		return fd;
	close(fd);
	return -1;
}

/* Holds nothing that is derived from the password. */
static size_t describe_login(const struct etcd_client *c, char text[SHARED_MAX])
{
	return (size_t)snprintf(text, SHARED_MAX, "%s %08x %08x\n", c->conf.user,
				crc32c(0, &c->urls, sizeof(c->urls)), c->files);
}

/* Not the token that has just failed. */
static bool take_shared(struct etcd_client *c, int fd)
{
	char text[SHARED_MAX], want[SHARED_MAX];
	size_t skip = describe_login(c, want);
	ssize_t len = pread(fd, text, sizeof(text), 0);
	struct stat st;

	if (len <= (ssize_t)skip || text[len - 1] != '\n' || memcmp(text, want, skip) ||
	    fstat(fd, &st) || llabs(time(NULL) - st.st_mtime) > SHARED_S)
		return false;
	text[len - 1] = 0;
	if (c->token && !strcmp(c->token, text + skip))
		return false;
	free(c->token);
	c->token = strdup(text + skip);
	return c->token;
}

static void share_token(const struct etcd_client *c, int fd)
{
	char text[SHARED_MAX];

	describe_login(c, text);
	if (!ftruncate(fd, 0))
		dprintf(fd, "%s%s\n", text, c->token);
}

/* 0 with the lock; -ETIMEDOUT: its holder may be stopped; -ECANCELED. */
static int lock_shared(const struct etcd_client *c, int fd, int64_t end)
{
	struct pollfd stop = {.fd = c->stop_fd, .events = POLLIN};
	uint64_t backoff = 0;

	while (flock(fd, LOCK_EX | LOCK_NB)) {
		backoff = backoff_next(backoff, 2, 50);
		if (errno != EWOULDBLOCK || clock_now_ms() + (int64_t)backoff >= end)
			return -ETIMEDOUT;
		if (poll(&stop, 1, (int)backoff) > 0)
			return -ECANCELED;
	}
	return 0;
}

int etcd_log_in(struct etcd_client *c, const char *member, unsigned timeout_ms)
{
	int64_t end = clock_now_ms() + timeout_ms;
	int fd = open_shared(c), err = fd < 0 ? -ENOENT : lock_shared(c, fd, end - timeout_ms / 2);
	bool is_locked = !err;

	if (err == -ECANCELED) {
		text_why(c->said, sizeof(c->said), err, "the request was cancelled");
	} else if (fd >= 0 && take_shared(c, fd)) {
		err = 0;
	} else {
		err = authenticate(c, member, etcd_time_left(end));
		if (is_locked && c->token)
			share_token(c, fd);
	}
	if (fd >= 0) {
		(void)flock(fd, LOCK_UN); /* another thread may have forked */
		close(fd);
	}
	c->logged_in = !err;
	return err;
}
