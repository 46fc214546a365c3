/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Lists of mail recipients and of host names, as people write them. Both parsers fill `out` with
 * the plain entries, separated by commas. They skip an entry that is not valid, and then return
 * -EINVAL with the first cause in `why`: the other entries can still be used.
 */
#ifndef XBD_CONFIG_LISTS_H
#define XBD_CONFIG_LISTS_H

#include <stdbool.h>
#include <stddef.h>

#define LIST_TEXT    256 /* bytes of a list with its NUL */
#define LIST_ENTRIES (LIST_TEXT / 2)

/* "root, a@example.org; Storage Team <ops@example.org>" */
int recipients_parse(const char *text, char out[LIST_TEXT], char *why, size_t why_size);
/* "host1, host2:7117 http://[fd00::1]:7117/" */
int host_names_parse(const char *text, char out[LIST_TEXT], char *why, size_t why_size);
/* `text` as for host_names_parse. `host` is a name or address, without port and brackets. */
bool host_names_have(const char *text, const char *host);

#endif
