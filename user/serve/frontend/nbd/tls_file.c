/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads a file with certificates or keys. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/error.h"
#include "serve/frontend/nbd/credentials_private.h"
#include "serve/frontend/nbd/server.h"
#include "sys/io/file.h"

#define FILE_BYTES_MAX (4u << 20)

/* Is it a file of a possible size? If it is secret: can only its owner read it? */
static int check_file(int fd, const char *path, bool secret, size_t *bytes, char *why)
{
	struct stat st;

	if (fstat(fd, &st) || !S_ISREG(st.st_mode) || st.st_size > FILE_BYTES_MAX)
		return text_why(why, NBD_WHY, -EINVAL, "%s is not a regular file, or is too large",
				path);
	if (secret && st.st_mode & (S_IRWXO | S_IWGRP)) {
		snprintf(why, NBD_WHY,
			 "%s holds a secret key, but is accessible to other users (mode %04o): "
			 "chmod 600 %s",
			 path, st.st_mode & 07777, path);
		return -EACCES;
	}
	*bytes = (size_t)st.st_size;
	return 0;
}

int tls_file_read(const char *path, bool secret, char **text, char *why)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), err;
	size_t bytes = 0;
	ssize_t n;

	if (fd < 0) {
		err = -errno;
		return text_why(why, NBD_WHY, err, "cannot read %s: %s", path, strerror(-err));
	}
	err = check_file(fd, path, secret, &bytes, why);
	*text = err ? NULL : calloc(1, bytes + 1);
	n = *text ? file_read_all(fd, *text, bytes) : 0;
	close(fd);
	if (!err && (!*text || n < 0)) {
		err = *text ? (int)n : -ENOMEM;
		snprintf(why, NBD_WHY, "cannot read %s: %s", path, strerror(-err));
		free(*text);
		*text = NULL;
	}
	return err;
}

int tls_file_refuse(char *why, const char *path, const char *what)
{
	return text_why(why, NBD_WHY, -EINVAL, "%s %s", path, what);
}

int tls_pem_open(const char *path, bool secret, BIO **b, char **text, char *why)
{
	int err = tls_file_read(path, secret, text, why);

	if (err)
		return err;
	ERR_clear_error();
	*b = BIO_new_mem_buf(*text, -1);
	if (*b)
		return 0;
	free(*text);
	return text_why(why, NBD_WHY, -ENOMEM, "out of memory");
}

bool tls_pem_close(BIO *b, char *text)
{
	bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;

	BIO_free(b);
	OPENSSL_cleanse(text, strlen(text));
	free(text);
	ERR_clear_error();
	return at_end;
}

int64_t certificate_time(const ASN1_TIME *t)
{
	struct tm tm;

	return t && ASN1_TIME_to_tm(t, &tm) ? (int64_t)timegm(&tm) : 0;
}

void tls_expiry_add(struct tls_expiry *e, int64_t at, int64_t notice_s)
{
	if (!e->at || at - notice_s < e->renew_at)
		e->renew_at = at - notice_s;
	if (!e->at || at < e->at)
		e->at = at;
}
