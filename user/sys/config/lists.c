/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/lists.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/error.h"

#define BLANKS	   " \t\r\n"
#define SEPARATORS ",;" BLANKS
#define DIGITS	   "0123456789"
#define HOST_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_." DIGITS

struct list {
	char *out;
	int err;
	char *why;
	size_t why_size;
};

static void refuse(struct list *l, const char *entry, const char *cause)
{
	if (!l->err)
		l->err = text_why(l->why, l->why_size, -EINVAL, "\"%s\" %s", entry, cause);
}

/* No entry is longer than its text, so all fit. */
static void append(struct list *l, const char *entry)
{
	size_t len = strlen(l->out);
	int n = snprintf(l->out + len, LIST_TEXT - len, "%s%s", len ? "," : "", entry);

	XBD_ASSERT(len + (size_t)n < LIST_TEXT);
}

/* Copies the text, in which no-break spaces from web pages become blanks. */
static void begin_list(struct list *l, const char *text, char copy[LIST_TEXT])
{
	XBD_ASSERT(strlen(text) < LIST_TEXT);
	snprintf(copy, LIST_TEXT, "%s", text);
	for (char *at; (at = strstr(copy, "\xc2\xa0"));)
		at[0] = at[1] = ' ';
	l->out[0] = 0;
}

static int end_list(struct list *l, const char *text)
{
	if (*text && !*l->out)
		refuse(l, text, "has no entry: add one, or use \"\" for none");
	return l->err;
}

/* --- mail --- */

static void add_recipient(struct list *l, char *word)
{
	const char *at = strchr(word, '@');
	size_t len = strlen(word);
	bool is_valid;

	if (len > 2 && word[0] == '\'' && word[len - 1] == '\'') {
		word[len - 1] = 0;
		word++;
	}
	if (!strncasecmp(word, "mailto:", strlen("mailto:")))
		word += strlen("mailto:");
	is_valid = *word && *word != '\'' && !strpbrk(word, "<>()\"\\:") &&
		   word[strlen(word) - 1] != '.' &&
		   (!at || (at > word && at[1] && at[1] != '.' && !strchr(at + 1, '@')));
	for (const char *c = word; *c; c++)
		is_valid = is_valid && !iscntrl((unsigned char)*c);
	if (is_valid)
		append(l, word);
	else
		refuse(l, word, "is not a mail address such as ops@example.org, or a user name");
}

/* Blanks out a comment, or a display name in quotes, which may contain separators. */
static void erase_comments(struct list *l, char *text)
{
	for (char *at = text; (at = strpbrk(at, "\"(")); at++) {
		char *end = strchr(at + 1, *at == '(' ? ')' : '"');

		if (!end) {
			refuse(l, at, "lacks its closing quote or parenthesis");
			*at = ' ';
		} else if (*at == '(' || end[1 + strspn(end + 1, BLANKS)] == '<') {
			memset(at, ' ', (size_t)(end + 1 - at));
		} else if (end[1] != '@') {
			*at = *end = ' ';
		} else {
			at = end;
		}
	}
}

static void add_words(struct list *l, char *text, bool is_display_name)
{
	char *rest;

	for (char *word = strtok_r(text, BLANKS, &rest); word; word = strtok_r(NULL, BLANKS, &rest))
		if (!is_display_name || strchr(word, '@'))
			add_recipient(l, word);
}

/* The text between two commas: addresses, of which any may be "Display Name <address>". */
static void add_mailboxes(struct list *l, char *text)
{
	for (char *open; (open = strchr(text, '<'));) {
		char *close = strchr(open, '>');

		if (!close || open + 1 + strspn(open + 1, BLANKS) == close)
			refuse(l, text, "is not of the form Name <ops@example.org>");
		close = close ?: strchr(open, 0);
		*open = 0;
		add_words(l, text, true);
		text = close + (*close == '>');
		*close = 0;
		add_words(l, open + 1, false);
	}
	add_words(l, text, false);
}

int recipients_parse(const char *text, char out[LIST_TEXT], char *why, size_t why_size)
{
	struct list l = {out, 0, why, why_size};
	char copy[LIST_TEXT], *rest = copy;

	begin_list(&l, text, copy);
	erase_comments(&l, copy);
	for (char *entry; (entry = strsep(&rest, ",;"));)
		add_mailboxes(&l, entry);
	return end_list(&l, text);
}

/* --- host names --- */

static bool is_ipv6(const char *text, struct in6_addr *addr)
{
	return inet_pton(AF_INET6, text, addr) == 1;
}

/* Cuts the port and brackets off, in place. NULL = they are malformed. */
static char *cut_port(char *host)
{
	char *end = *host == '[' ? strchr(host, ']') : strchrnul(host, ':');
	const char *port;

	if (is_ipv6(host, &(struct in6_addr){0}))
		return host;
	if (!end)
		return NULL;
	port = end + (*end == ']');
	if (*port && (*port != ':' || !port[1] || port[1 + strspn(port + 1, DIGITS)]))
		return NULL;
	*end = 0;
	return host + (*host == '[');
}

static void add_host(struct list *l, const char *entry)
{
	const char *scheme_end = strstr(entry, "://");
	const char *start = scheme_end ? scheme_end + strlen("://") : entry;
	const char *path = start + strcspn(start, "/?#");
	char copy[LIST_TEXT], *host;
	struct in6_addr six = IN6ADDR_LOOPBACK_INIT;

	snprintf(copy, sizeof(copy), "%.*s", (int)(path - start), start);
	host = cut_port(copy);
	if (!strcasecmp(entry, "http:") || !strcasecmp(entry, "https:"))
		refuse(l, entry,
		       "is cut off, because // begins a comment: put the value in quotes");
	else if (strchr(entry, '*') || (!scheme_end && *path == '/' && isdigit((uint8_t)path[1])))
		refuse(l, entry, "is a pattern or range: list each name that browsers use");
	else if (!host || !*host || (host[strspn(host, HOST_CHARS)] && !is_ipv6(host, &six)))
		refuse(l, entry, "is not a host name in ASCII, an IP address or a URL");
	else if (!strcmp(host, "0.0.0.0") || IN6_IS_ADDR_UNSPECIFIED(&six))
		refuse(l, entry, "does not mean all hosts: list each name that browsers use");
	else
		append(l, host);
}

int host_names_parse(const char *text, char out[LIST_TEXT], char *why, size_t why_size)
{
	struct list l = {out, 0, why, why_size};
	char copy[LIST_TEXT], *rest = copy;

	begin_list(&l, text, copy);
	for (const char *entry; (entry = strsep(&rest, SEPARATORS));)
		if (*entry)
			add_host(&l, entry);
	return end_list(&l, text);
}

/* Browsers shorten IPv6 addresses. A name may be listed with the final dot of DNS. */
static bool is_same_host(const char *listed, const char *host)
{
	size_t len = strlen(host);
	struct in6_addr a, b;

	if (is_ipv6(listed, &a) && is_ipv6(host, &b))
		return IN6_ARE_ADDR_EQUAL(&a, &b);
	return !strncasecmp(listed, host, len) && (!listed[len] || !strcmp(listed + len, "."));
}

bool host_names_have(const char *text, const char *host)
{
	char list[LIST_TEXT], *rest = list;

	(void)host_names_parse(text, list, NULL, 0);
	for (const char *entry; *host && (entry = strsep(&rest, ","));)
		if (is_same_host(entry, host))
			return true;
	return false;
}
