/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Values as people write them: sizes with suffixes, addresses with ports, names. The same rules for
 * the command line, the configuration file and the metadata. On error a function returns -EINVAL,
 * leaves its outputs untouched and, where it has `why`, puts one line there that quotes the value.
 */
#ifndef XBD_TEXT_H
#define XBD_TEXT_H

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/error.h"
#include "base/name.h"

#define XBD_ADDR_TEXT 80 /* bytes of an address in text with its NUL */

/* "64M", "1T", "4096", "1.5G": powers of 1024, suffix K M G T P E (a following "i", "iB" or
 * "B" and blanks before it are accepted). Above 1 MiB, a size that is no whole number of bytes,
 * such as "0.1T", is rounded up to a multiple of 4 KiB. */
int text_size(const char *text, uint64_t *bytes, char *why, size_t why_size);
/* The shortest exact form: "64M", "1T", "1000". */
void text_size_exact(uint64_t bytes, char *buf, size_t size);
/* For humans, rounded: "1.5 GiB". */
void text_size_human(uint64_t bytes, char *buf, size_t size);

/* Decimal number in [min, max]. */
int text_number(const char *text, uint64_t min, uint64_t max, uint64_t *out, char *why,
		size_t why_size);

/*
 * A time in [min, max], in units of a millisecond, second or hour: a number of them, or "30min",
 * "1h30m", "1.5 days".
 */
int text_time(const char *text, uint64_t unit_ms, uint64_t min, uint64_t max, uint64_t *out,
	      char *why, size_t why_size);

/*
 * "ADDR", "ADDR:PORT", "[IPV6]:PORT", "IPV6", "IPV6%IF": numeric addresses only, names are not
 * looked up. Without a port, default_port is taken.
 */
int text_addr(const char *text, uint16_t default_port, struct sockaddr_storage *addr,
	      socklen_t *len, char *why, size_t why_size);
/* "1.2.3.4:7117" or "[::1]:7117". */
void text_addr_format(const struct sockaddr *addr, char *buf, size_t size);

/*
 * Calls `take` for each item of a list that is separated by commas or blanks, until it fails. Only
 * "" is the empty list: a text of nothing but separators is an error.
 */
typedef int text_item_fn(char *item, void *arg, char *why, size_t why_size);
int text_list(const char *text, text_item_fn *take, void *arg, char *why, size_t why_size);

/* Decodes pairs of hexadecimal digits into at most `max` bytes. Returns their number or -EINVAL;
 * `out` may be changed even then. */
int text_hex(const char *text, uint8_t *out, size_t max);
/* The reverse: `text` gets 2 * len digits and a NUL. */
void text_hex_format(const uint8_t *bytes, size_t len, char *text);

/* Names: 1..XBD_NAME_MAX of A-Z a-z 0-9 . _ - and the first one a letter or digit. `what` is put
 * into the message: "volume name". */
int text_name(const char *text, const char *what, char *why, size_t why_size);

/*
 * What an editor on another system put into a text file, taken out in place: a byte-order mark, and
 * line ends other than \n. Ends the text with NUL at text[len] or before. NULL, or why it is no
 * text.
 */
const char *text_clean(char *text, size_t len);

/* How different two words are: edits with swaps counted once. For "did you mean". */
unsigned text_distance(const char *a, const char *b);

#endif
