/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nbd/psk.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "serve/frontend/nbd/server.h"

#define BOM    "\xef\xbb\xbf"
#define BLANKS " \t"

/* Skips what an editor puts in front of a line. */
static const char *skip_margin(const char *text)
{
	if (!strncmp(text, BOM, strlen(BOM)))
		text += strlen(BOM);
	return text + strspn(text, BLANKS);
}

static size_t len_without_blanks(const char *text)
{
	size_t len = strlen(text);

	while (len && strchr(BLANKS, text[len - 1]))
		len--;
	return len;
}

/* Returns how many bytes the digits stand for; -1 = no digits, an odd number of them, or more than
 * `max`. */
static int parse_hex(const char *text, uint8_t *out, size_t max)
{
	size_t len = len_without_blanks(text);

	if (len == 0 || len % 2 || len / 2 > max || strspn(text, "0123456789abcdefABCDEF") != len)
		return -1;
	for (size_t i = 0; i < len; i += 2) {
		const char digits[3] = {text[i], text[i + 1], 0};

		out[i / 2] = (uint8_t)strtoul(digits, NULL, 16);
	}
	return (int)(len / 2);
}

/* What is wrong with the line; NULL = nothing. A key is never part of a message. */
static const char *parse_line(char *line, struct nbd_psk_user *u)
{
	char *colon = strchr(line, ':');
	int n = -1;

	if (!colon || colon == line)
		return "expected NAME:KEY, as written by psktool";
	*colon = 0;
	if (*skip_margin(line) == '#')
		n = parse_hex(skip_margin(line) + 1, (uint8_t *)u->name, sizeof(u->name) - 1);
	if (n < 0 && line[0] != '#')
		n = snprintf(u->name, sizeof(u->name), "%s", line);
	if (n <= 0 || (size_t)n >= sizeof(u->name) || strlen(u->name) != (size_t)n)
		return "the user name is invalid or too long";
	n = parse_hex(colon + 1 + strspn(colon + 1, BLANKS), u->key, sizeof(u->key));
	u->len = n > 0 ? (uint32_t)n : 0;
	return n > 0 ? NULL : "the key must be an even number of hexadecimal digits";
}

/* A carriage return ends a line too, unless a line feed follows. */
static uint32_t mark_lines(char *text)
{
	uint32_t n = 1;

	for (; *text; text++) {
		if (*text == '\r' && text[1] != '\n')
			*text = '\n';
		n += *text == '\n';
	}
	return n;
}

int nbd_psk_parse(struct nbd_psk *p, const char *path, char *text, char *why)
{
	uint32_t lines = mark_lines(text), number = 0;
	char *line, *next = text;

	memset(p, 0, sizeof(*p));
	if (!strncmp(text, "\xff\xfe", 2) || !strncmp(text, "\xfe\xff", 2))
		return text_why(why, NBD_WHY, -EINVAL, "%s is in UTF-16: save it as UTF-8", path);
	if (lines > NBD_PSK_USERS)
		return text_why(why, NBD_WHY, -EINVAL, "%s: more than %u lines", path,
				NBD_PSK_USERS);
	p->user = calloc(lines, sizeof(*p->user));
	if (!p->user)
		return text_why(why, NBD_WHY, -ENOMEM, "%s: out of memory", path);
	while ((line = strsep(&next, "\n"))) {
		const char *wrong;

		number++;
		line[strcspn(line, "\r")] = 0;
		if (!*skip_margin(line))
			continue;
		wrong = parse_line(line, &p->user[p->n]);
		if (wrong) {
			snprintf(why, NBD_WHY, "%s:%u: %s", path, number, wrong);
			nbd_psk_free(p);
			return -EINVAL;
		}
		p->n++;
	}
	if (p->n)
		return 0;
	snprintf(why, NBD_WHY, "%s holds no key: create one with psktool -u NAME -p %s", path,
		 path);
	nbd_psk_free(p);
	return -EINVAL;
}

void nbd_psk_free(struct nbd_psk *p)
{
	if (p->user)
		OPENSSL_cleanse(p->user, p->n * sizeof(*p->user));
	free(p->user);
	memset(p, 0, sizeof(*p));
}

const struct nbd_psk_user *nbd_psk_find(const struct nbd_psk *p, const char *name)
{
	for (uint32_t i = 0; i < p->n; i++)
		if (!strcmp(p->user[i].name, name))
			return &p->user[i];
	for (uint32_t i = 0; i < p->n; i++) {
		const char *bare = skip_margin(p->user[i].name);

		if (*name && len_without_blanks(bare) == strlen(name) &&
		    !strncmp(bare, name, strlen(name)))
			return &p->user[i];
	}
	return NULL;
}
