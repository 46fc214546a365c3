/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/config/text.h"
#include "sys/io/file.h"
#include "sys/keys/keys.h"

#define DAEMON_USER "xbd" /* user/platform/systemd/sysusers.conf makes him */

#define BYTES_MAX 4096 /* of a key file; a longer one is something else */

static const char head[] =
	"# Keys of an xbd cluster: anyone who can read this file can write its volumes.\n# Every "
	"machine needs the same file. Create and change it with xbd key.\n";

const char *keys_level(uint8_t id)
{
	if (!id)
		return "none";
	return id & XBD_KEY_SEALS ? "aead" : "mac";
}

/* What is wrong with the line; NULL = nothing. A secret is never part of a message. */
static const char *parse_line(const char *text, struct keys_file *f)
{
	char id[4], level[8], secret[2 * KEYS_SECRET + 2], more[2];
	int n = sscanf(text, "%3s %7s %65s %1s", id, level, secret, more);
	struct keys_line *l = &f->line[f->n];

	if (strchr(text, '\033'))
		return "it contains terminal escape sequences, such as colour codes";
	if (f->n == KEYS_LINES)
		return "there are more than two keys";
	if (n < 2 || id[0] < '0' || id[0] > '7' || id[0] == '4' || id[1])
		return "expected an ID, a level and 64 hexadecimal digits; IDs 1 to 3 have level "
		       "\"mac\", 5 to 7 level \"aead\"";
	l->id = (uint8_t)(id[0] - '0');
	if (f->n && f->line[0].id == l->id)
		return "both keys have the same ID";
	f->n++;
	if (!l->id)
		return n == 2 && !strcasecmp(level, "none")
			       ? NULL
			       : "ID 0 is the public key: expected \"0 none\"";
	if (strcasecmp(level, keys_level(l->id)))
		return "the level does not match the ID: 1 to 3 are \"mac\", 5 to 7 \"aead\"";
	if (n != 3 || text_hex(secret, l->secret, KEYS_SECRET) != KEYS_SECRET)
		return "a secret must have 64 hexadecimal digits";
	return NULL;
}

static int parse_keys(const char *path, char *text, struct keys_file *f, char *why, size_t why_size)
{
	const char *wrong;
	char *line;

	memset(f, 0, sizeof(*f));
	for (unsigned at = 1; (line = strsep(&text, "\n")); at++) {
		line[strcspn(line, "#")] = 0;
		if (!line[strspn(line, " \t\f")])
			continue;
		wrong = parse_line(line, f);
		if (wrong)
			return text_why(why, why_size, -XBD_ECONFIG,
					"%s is not a key file: line %u: %s", path, at, wrong);
	}
	return f->n ? 0 : text_why(why, why_size, -XBD_ECONFIG, "%s contains no key", path);
}

static int check_mode(const char *path, const struct stat *st, char *why, size_t why_size)
{
	if (!S_ISREG(st->st_mode))
		return text_why(why, why_size, -EINVAL, "%s is not a regular file", path);
	if (st->st_mode & 077)
		return text_why(why, why_size, -EACCES,
				"%s can be read or changed by other users (mode %04o): its keys "
				"may be compromised; chmod 600 it, or create new keys",
				path, (unsigned)st->st_mode & 07777);
	return 0;
}

int keys_read(const char *path, struct keys_file *f, char *why, size_t why_size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), err;
	char text[BYTES_MAX + 1];
	const char *wrong;
	struct stat st;
	ssize_t n = 0;

	if (fd < 0) {
		err = -errno;
		return text_why(why, why_size, file_error(err), "cannot read the keys in %s: %s%s",
				path, xbd_strerror(err),
				err == -ENOENT ? "; \"xbd key new\" creates them, and every "
						 "machine needs the same file"
					       : "");
	}
	err = fstat(fd, &st) ? file_fail(why, why_size, -errno, "read", path)
			     : check_mode(path, &st, why, why_size);
	if (!err)
		n = file_read_all(fd, text, sizeof(text));
	close(fd);
	if (err)
		return err;
	if (n < 0)
		return file_fail(why, why_size, (int)n, "read", path);
	if (n > BYTES_MAX)
		return text_why(why, why_size, -XBD_ECONFIG, "%s is not a key file", path);
	wrong = text_clean(text, (size_t)n);
	err = wrong ? text_why(why, why_size, -XBD_ECONFIG, "%s is not a key file: %s", path, wrong)
		    : parse_keys(path, text, f, why, why_size);
	explicit_bzero(text, sizeof(text));
	return err;
}

static void print_keys(FILE *out, const struct keys_file *f)
{
	fputs(head, out);
	for (unsigned i = 0; i < f->n; i++) {
		const struct keys_line *l = &f->line[i];

		fprintf(out, "%u %s%s", l->id, keys_level(l->id), l->id ? " " : "");
		for (unsigned k = 0; k < KEYS_SECRET && l->id; k++)
			fprintf(out, "%02x", l->secret[k]);
		fputc('\n', out);
	}
}

/* Daemons that systemd starts read the keys as a user of their own, if this host has him. What
 * belongs to somebody else than root stays his. */
static void give_to_daemons(int fd)
{
	const struct passwd *user = geteuid() ? NULL : getpwnam(DAEMON_USER);
	struct stat st;

	if (user && !fstat(fd, &st) && S_ISREG(st.st_mode) && !st.st_uid &&
	    fchown(fd, user->pw_uid, user->pw_gid))
		return; /* then they say at their start that they cannot read it */
}

void keys_give_to_daemons(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);

	if (fd < 0)
		return;
	give_to_daemons(fd);
	close(fd);
}

int keys_write(const char *path, const struct keys_file *f, bool replace, char *why,
	       size_t why_size)
{
	struct new_file file;
	struct stat old;
	int err = file_begin(&file, AT_FDCWD, path, NULL, 0600);

	if (!err) {
		/* the daemons that read the old file have to read this one */
		if (replace && !stat(path, &old) && fchown(file.fd, old.st_uid, old.st_gid))
			old.st_uid = 0; /* only root can; any other writer stays the owner */
		give_to_daemons(file.fd);
		print_keys(file.out, f);
		err = file_commit(&file, replace ? 0 : FILE_EXCLUSIVE);
	}
	if (err == -EEXIST)
		return text_why(why, why_size, err,
				"%s already exists and is not overwritten; use \"xbd key rotate\" "
				"to replace the key",
				path);
	return err ? file_fail(why, why_size, err, "write", path) : 0;
}
