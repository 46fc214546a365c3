/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/keys/wrapping_key.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/process.h"

#define TIMEOUT_MS   30000
#define BOM	     "\xef\xbb\xbf"
#define STRIPPED_MIN (WRAPPING_KEY_MIN - 4) /* random bytes may look like line ends */

/* The names reach the command as data. */
#define SCRIPT "export XBD_VOLUME=\"$1\" XBD_VOLUME_UUID=\"$2\"; set --; " PROGRAM_RUN_SCRIPT

bool wrapping_key_is_in_directory(const struct key_source *s)
{
	struct stat st;

	return !*s->command && *s->path &&
	       (s->path[strlen(s->path) - 1] == '/' ||
		(!stat(s->path, &st) && S_ISDIR(st.st_mode)));
}

bool wrapping_key_join(const struct key_source *s, const char *name, char *path, size_t size)
{
	const bool has_slash = s->path[strlen(s->path) - 1] == '/';

	return (size_t)snprintf(path, size, "%s%s%s", s->path, has_slash ? "" : "/", name) < size;
}

/* In a directory: the file with the volume's name, unless only one with its UUID exists. */
static void find_file(const struct key_source *s, char *path, size_t size)
{
	char uuid[XBD_UUID_TEXT];

	xbd_uuid_text(&s->uuid, uuid);
	if (!wrapping_key_is_in_directory(s)) {
		snprintf(path, size, "%s", s->path);
		return;
	}
	if (wrapping_key_join(s, s->volume, path, size) && access(path, F_OK) &&
	    (!wrapping_key_join(s, uuid, path, size) || access(path, F_OK)))
		(void)wrapping_key_join(s, s->volume, path, size);
}

bool wrapping_key_has_file(const struct key_source *s)
{
	char path[sizeof(((struct wrapping_key *)NULL)->origin)];

	find_file(s, path, sizeof(path));
	return !*s->command && !access(path, F_OK);
}

static unsigned timeout_ms(const struct key_source *s)
{
	return s->timeout_ms ?: TIMEOUT_MS;
}

/* Up to the end, or one byte more than a key can have. */
static int read_all(struct wrapping_key *k, int fd, int64_t until_ms)
{
	while (k->len < sizeof(k->b)) {
		struct pollfd p = {.fd = fd, .events = POLLIN};
		int64_t left_ms = until_ms - clock_now_ms();
		int ready = left_ms > 0 ? poll(&p, 1, (int)left_ms) : 0;
		ssize_t n = ready > 0 ? read(fd, k->b + k->len, sizeof(k->b) - k->len) : -1;

		if (!ready)
			return -ETIMEDOUT;
		if (!n)
			break;
		if (n < 0 && errno != EINTR && errno != EAGAIN)
			return -errno;
		k->len += n > 0 ? (size_t)n : 0;
	}
	return 0;
}

static int read_file(struct wrapping_key *k, const struct key_source *s, char *why, size_t why_size)
{
	struct stat st = {0};
	int fd, err;

	find_file(s, k->origin, sizeof(k->origin));
	fd = open(k->origin, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0 && errno == ENOENT)
		return text_why(why, why_size, -ENOKEY,
				"no key for volume %s: %s does not exist; see \"Encrypting a "
				"volume\" in xbd(7)",
				s->volume, k->origin);
	err = fd < 0 || fstat(fd, &st) ? -errno : read_all(k, fd, clock_now_ms() + timeout_ms(s));
	if (fd >= 0)
		close(fd);
	if (err)
		return text_why(why, why_size, file_error(err),
				"cannot read the key of volume %s from %s: %s", s->volume,
				k->origin, xbd_strerror(err));
	if (S_ISREG(st.st_mode) && st.st_mode & 007)
		return text_why(why, why_size, -EACCES,
				"%s can be read or changed by all users: run \"chmod 600 %s\"",
				k->origin, k->origin);
	return 0;
}

/* A pipe keeps the key out of files, and ends endless output. */
static int run_command(struct wrapping_key *k, const struct key_source *s, char *why,
		       size_t why_size)
{
	char uuid[XBD_UUID_TEXT];
	const char *argv[] = {"sh", "-c", (SCRIPT), "sh", s->volume, uuid, NULL};
	struct program p = {.words = argv,
			    .path = "/bin/sh",
			    .script = s->command,
			    .in = PROGRAM_NULL,
			    .has_group = true};
	int fd[2], err = pipe2(fd, O_CLOEXEC) ? -errno : 0;
	int64_t until_ms = clock_now_ms() + timeout_ms(s), left_ms;

	snprintf(k->origin, sizeof(k->origin), "the output of the key command");
	xbd_uuid_text(&s->uuid, uuid);
	if (!err) {
		p.out = fd[1];
		err = program_start(&p);
		close(fd[1]);
		err = err ?: read_all(k, fd[0], until_ms);
		close(fd[0]);
	}
	left_ms = until_ms - clock_now_ms(); /* it may close its output long before it ends */
	if (!err && k->len <= WRAPPING_KEY_MAX &&
	    !program_wait(&p, left_ms > 0 ? (unsigned)left_ms : 0))
		err = -ETIMEDOUT;
	program_kill(&p);
	if (err == -ETIMEDOUT)
		return text_why(why, why_size, -ENOKEY,
				"the key command for volume %s did not finish within %u seconds",
				s->volume, timeout_ms(s) / 1000);
	if (err)
		return text_why(why, why_size, -ENOKEY, "the key command for volume %s failed: %s",
				s->volume, xbd_strerror(err));
	if ((p.status > 0 || p.signal) && k->len <= WRAPPING_KEY_MAX)
		return text_why(why, why_size, -ENOKEY,
				"the key command for volume %s ended with %s %d", s->volume,
				p.signal ? "signal" : "exit status", p.signal ?: p.status);
	return 0;
}

/* A core dump would put the key, and plain text of the volume, on a disk. */
static void forbid_core_dump(void)
{
	struct rlimit limit;

	if (!getrlimit(RLIMIT_CORE, &limit) && limit.rlim_cur)
		(void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, limit.rlim_max});
}

int wrapping_key_load(struct wrapping_key *k, const struct key_source *s, char *why,
		      size_t why_size)
{
	size_t len;
	int err;

	forbid_core_dump();
	k->len = 0;
	err = *s->command ? run_command(k, s, why, why_size) : read_file(k, s, why, why_size);
	if (err)
		return err;
	len = k->len;
	/* editors and secret stores add and drop line ends */
	while (k->len && (k->b[k->len - 1] == '\n' || k->b[k->len - 1] == '\r'))
		k->len--;
	if (len < WRAPPING_KEY_MIN || len > WRAPPING_KEY_MAX || k->len < STRIPPED_MIN)
		return text_why(why, why_size, -EINVAL,
				"%s is not a key: it must have %u to %u random bytes, such as the "
				"output of \"head -c 32 /dev/urandom | base64\"",
				k->origin, WRAPPING_KEY_MIN, WRAPPING_KEY_MAX);
	return 0;
}

/* Appends the text without its mark and outer blanks. False = it is binary, or too short. */
static bool append_bare_text(const struct wrapping_key *k, struct wrapping_key *out)
{
	bool is_utf16 = !memcmp(k->b, "\xff\xfe", 2);
	size_t at = is_utf16 ? 2 : 0, start = out->len;

	if (!memcmp(k->b, BOM, strlen(BOM)))
		at = strlen(BOM);
	for (; at < k->len; at += 1 + is_utf16) {
		uint8_t c = k->b[at];

		if (c > '~' || (c < ' ' && !isspace(c)) ||
		    (is_utf16 && at + 1 < k->len && k->b[at + 1]) || out->len == WRAPPING_KEY_MAX)
			return false;
		if (c != '\r' && (out->len > start || !isspace(c)))
			out->b[out->len++] = c;
	}
	while (out->len > start && isspace(out->b[out->len - 1]))
		out->len--;
	return out->len - start >= STRIPPED_MIN;
}

bool wrapping_key_respell(const struct wrapping_key *k, unsigned index, struct wrapping_key *out)
{
	bool has_mark = index & 1, has_blank = index & 2;

	XBD_ASSERT(k->len >= STRIPPED_MIN);
	out->len = has_mark ? strlen(BOM) : 0;
	memcpy(out->b, BOM, out->len);
	if (index > 3 || !append_bare_text(k, out))
		return false;
	if (has_blank)
		out->b[out->len++] = ' ';
	return true;
}

void wrapping_key_wipe(struct wrapping_key *k)
{
	explicit_bzero(k->b, sizeof(k->b));
}
