/* SPDX-License-Identifier: BSD-2-Clause */
/* A token admits new hosts. The roster keeps only the hash of its secret. No I/O. */
#ifndef XBD_MEMBERS_TOKEN_H
#define XBD_MEMBERS_TOKEN_H

#include <netinet/in.h>

#include "ops/members/roster.h"

#define TOKEN_PREFIX   "xbd1-"
#define TOKEN_TEXT_MAX 96
#define TOKEN_PIN      20
#define TOKEN_SECRET   16
#define TOKENS_MAX     32u /* in a roster */

struct token {
	char address[INET6_ADDRSTRLEN]; /* of the host that made it */
	uint8_t pin[TOKEN_PIN];		/* start of the SHA-256 of the CA's public key */
	uint8_t secret[TOKEN_SECRET];
};

void token_format(const struct token *t, char text[TOKEN_TEXT_MAX]);
/* False if it is no token, or was mistyped or truncated. */
bool token_parse(const char *text, struct token *t);
/* Finds a token among other text, also in quotes or broken over lines. */
bool token_find(const char *text, struct token *t);

/* Times are seconds since 1970. In a full list, a spent token or else the oldest one makes room. */
void token_add(json_t *roster, const uint8_t secret[TOKEN_SECRET], int64_t now, int64_t expires,
	       unsigned uses);
/* Counts one use. -EKEYREJECTED: it is unknown, expired or used up, as `why` says. */
int token_use(json_t *roster, const uint8_t secret[TOKEN_SECRET], int64_t now, char *why,
	      size_t why_size);

#endif
