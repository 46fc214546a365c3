/* SPDX-License-Identifier: BSD-2-Clause */
/* The addresses of one node. Older versions know only the first; the others are its `more`. */
#ifndef XBD_CONFIG_ADDRESSES_H
#define XBD_CONFIG_ADDRESSES_H

#include "sys/config/text.h"
#include "proto/maps.h"

/* Separated by commas, without ports. */
#define XBD_MORE_TEXT ((XBD_ADDRESSES_MAX - 1) * XBD_ADDR_TEXT)

struct addresses {
	unsigned n;
	struct sockaddr_storage at[XBD_ADDRESSES_MAX];
};

/*
 * "ADDR[:PORT][,ADDR...]": different addresses of one family, which share the port. `first` gets
 * the first item as it was written.
 */
int addresses_split(const char *list, char first[XBD_ADDR_TEXT], char more[XBD_MORE_TEXT],
		    char *why, size_t why_size);
/* What cannot be parsed is left out. */
void addresses_join(struct addresses *out, const struct sockaddr_storage *first, const char *more);
/* Finds an address in the list that no interface of this host has. */
bool addresses_find_absent(const char *list, char absent[XBD_ADDR_TEXT]);
/* The reverse of addresses_split. */
#define ADDRESSES_TEXT(first, more)                                                                \
	addresses_format(first, more, (char[XBD_ADDR_TEXT + XBD_MORE_TEXT]){0})
const char *addresses_format(const char *first, const char *more,
			     char text[XBD_ADDR_TEXT + XBD_MORE_TEXT]);

#endif
