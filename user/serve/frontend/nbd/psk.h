/* SPDX-License-Identifier: BSD-2-Clause */
/* A file of pre-shared keys as psktool writes it: a line is a user name, a colon, and the key in
 * hexadecimal digits. A name that begins with # is in hexadecimal digits itself. */
#ifndef XBD_NBD_PSK_H
#define XBD_NBD_PSK_H

#include <stddef.h>
#include <stdint.h>

#define NBD_PSK_USER  128u /* bytes of a name with its NUL */
#define NBD_PSK_KEY   512u /* bytes of a key; what OpenSSL takes */
#define NBD_PSK_USERS 4096u

struct nbd_psk {
	struct nbd_psk_user {
		char name[NBD_PSK_USER];
		uint8_t key[NBD_PSK_KEY];
		uint32_t len;
	} *user;
	uint32_t n;
};

/* `text` is the file's, changed by this. 0, -EINVAL, -ENOMEM; `why` (NBD_WHY bytes) names `path`
 * and the line. */
int nbd_psk_parse(struct nbd_psk *p, const char *path, char *text, char *why);
/* Also of one that is zero. The keys are wiped. */
void nbd_psk_free(struct nbd_psk *p);
/* A line with exactly this name, or else one that has blanks or a byte-order mark around it. */
const struct nbd_psk_user *nbd_psk_find(const struct nbd_psk *p, const char *name);

#endif
