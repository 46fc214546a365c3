/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/addresses.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "sys/config/nets.h"

#define NO_PORT 1

/* Both families have it at the same offset. */
static uint16_t port_of(const struct sockaddr_storage *sa)
{
	return ntohs(((const struct sockaddr_in *)sa)->sin_port);
}

static bool is_wildcard(const struct sockaddr_storage *sa)
{
	return sa->ss_family == AF_INET
		       ? !((const struct sockaddr_in *)sa)->sin_addr.s_addr
		       : IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)sa)->sin6_addr);
}

static int add_address(char *item, void *arg, char *why, size_t why_size)
{
	struct addresses *list = arg;
	struct sockaddr_storage sa = {0};
	int err = text_addr(item, list->n ? port_of(list->at) : NO_PORT, &sa, NULL, why, why_size);

	if (err)
		return err;
	if (list->n == XBD_ADDRESSES_MAX)
		return text_why(why, why_size, -EINVAL, "a node has at most %u addresses",
				XBD_ADDRESSES_MAX);
	if (list->n && (is_wildcard(&sa) || is_wildcard(list->at)))
		return text_why(why, why_size, -EINVAL, "a wildcard address cannot be in a list");
	if (list->n && sa.ss_family != list->at->ss_family)
		return text_why(why, why_size, -EINVAL,
				"the addresses of a node must be all IPv4 or all IPv6");
	if (list->n && port_of(&sa) != port_of(list->at))
		return text_why(why, why_size, -EINVAL,
				"the addresses of a node share one port: give it with the first");
	for (unsigned i = 0; i < list->n; i++)
		if (!memcmp(&list->at[i], &sa, sizeof(sa)))
			return text_why(why, why_size, -EINVAL, "%s is listed twice", item);
	list->at[list->n++] = sa;
	return 0;
}

static void append_without_port(char more[XBD_MORE_TEXT], const struct sockaddr_storage *sa)
{
	char text[XBD_ADDR_TEXT];
	size_t len = strlen(more);
	int bracket = sa->ss_family == AF_INET6;

	text_addr_format((const struct sockaddr *)sa, text, sizeof(text));
	snprintf(more + len, XBD_MORE_TEXT - len, "%s%.*s", len ? "," : "",
		 (int)(strrchr(text, ':') - text) - 2 * bracket, text + bracket);
}

int addresses_split(const char *text, char first[XBD_ADDR_TEXT], char more[XBD_MORE_TEXT],
		    char *why, size_t why_size)
{
	struct addresses list = {0};
	int err = strchr(text, ',') ? text_list(text, add_address, &list, why, why_size)
				    : add_address((char *)text, &list, why, why_size);

	if (err)
		return err;
	text += strspn(text, ", \t");
	snprintf(first, XBD_ADDR_TEXT, "%.*s", (int)strcspn(text, ", \t"), text);
	more[0] = 0;
	for (unsigned i = 1; i < list.n; i++)
		append_without_port(more, &list.at[i]);
	return 0;
}

static int add_if_valid(char *item, void *list, char *why, size_t why_size)
{
	(void)add_address(item, list, why, why_size);
	return 0;
}

void addresses_join(struct addresses *out, const struct sockaddr_storage *first, const char *more)
{
	*out = (struct addresses){.n = 1, .at[0] = *first};
	(void)text_list(more, add_if_valid, out, NULL, 0);
}

static int check_own(char *item, void *absent, char *why, size_t why_size)
{
	struct sockaddr_storage sa;
	socklen_t len;

	if (text_addr(item, NO_PORT, &sa, &len, why, why_size) || is_own_address(&sa, len))
		return 0;
	snprintf(absent, XBD_ADDR_TEXT, "%s", item);
	return -EADDRNOTAVAIL;
}

bool addresses_find_absent(const char *list, char absent[XBD_ADDR_TEXT])
{
	return text_list(list, check_own, absent, NULL, 0) == -EADDRNOTAVAIL;
}

const char *addresses_format(const char *first, const char *more,
			     char text[XBD_ADDR_TEXT + XBD_MORE_TEXT])
{
	snprintf(text, XBD_ADDR_TEXT + XBD_MORE_TEXT, "%s%s%s", first, *more ? "," : "", more);
	return text;
}
