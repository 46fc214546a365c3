/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/token.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/guard.h"

/* The text is base64url of: pin, secret, address, checksum. Both lengths need no padding. */
#define HEAD	  (TOKEN_PIN + TOKEN_SECRET)
#define CHECKSUM  2
#define BYTES_V4  (HEAD + 4 + CHECKSUM)
#define BYTES_V6  (HEAD + 16 + CHECKSUM)
#define HASH_TEXT (2 * SHA256_DIGEST_LENGTH + 1)
#define BASE64URL "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
#define REMEDY	  ": get a new one with \"xbd cluster invite\" on a host of the cluster"

_Static_assert(BYTES_V4 % 3 == 0 && BYTES_V6 % 3 == 0, "no padding");
_Static_assert(sizeof(TOKEN_PREFIX) + (size_t)BYTES_V6 / 3 * 4 <= TOKEN_TEXT_MAX, "the text fits");

static void translate(char *text, const char from[2], const char to[2])
{
	for (; *text; text++)
		if (*text == from[0] || *text == from[1])
			*text = to[*text == from[1]];
}

void token_format(const struct token *t, char text[TOKEN_TEXT_MAX])
{
	uint8_t bytes[BYTES_V6], sum[SHA256_DIGEST_LENGTH];
	bool is_v6 = strchr(t->address, ':');
	size_t len = is_v6 ? BYTES_V6 : BYTES_V4;
	char *body = text + snprintf(text, TOKEN_TEXT_MAX, TOKEN_PREFIX);
	int parsed = inet_pton(is_v6 ? AF_INET6 : AF_INET, t->address, bytes + HEAD);

	XBD_ASSERT(parsed == 1);
	memcpy(bytes, t->pin, TOKEN_PIN);
	memcpy(bytes + TOKEN_PIN, t->secret, TOKEN_SECRET);
	memcpy(bytes + len - CHECKSUM, SHA256(bytes, len - CHECKSUM, sum), CHECKSUM);
	EVP_EncodeBlock((uint8_t *)body, bytes, (int)len);
	translate(body, "+/", "-_");
}

bool token_parse(const char *text, struct token *t)
{
	char body[TOKEN_TEXT_MAX], again[TOKEN_TEXT_MAX];
	uint8_t bytes[TOKEN_TEXT_MAX];
	int len;

	if (strncmp(text, TOKEN_PREFIX, strlen(TOKEN_PREFIX)) || strlen(text) >= sizeof(body))
		return false;
	snprintf(body, sizeof(body), "%s", text + strlen(TOKEN_PREFIX));
	translate(body, "-_", "+/");
	len = EVP_DecodeBlock(bytes, (uint8_t *)body, (int)strlen(body));
	if (len != BYTES_V4 && len != BYTES_V6)
		return false;
	memcpy(t->pin, bytes, TOKEN_PIN);
	memcpy(t->secret, bytes + TOKEN_PIN, TOKEN_SECRET);
	inet_ntop(len == BYTES_V6 ? AF_INET6 : AF_INET, bytes + HEAD, t->address,
		  sizeof(t->address));
	token_format(t, again);
	return !strcmp(again, text);
}

/* Joins the pieces at `text` until they are a token. Mail quotes a line with ">". */
static bool join_pieces(const char *text, struct token *t)
{
	char joined[TOKEN_TEXT_MAX];
	size_t len = 0, piece;

	while ((piece = strspn(text, BASE64URL)) && len + piece < sizeof(joined)) {
		memcpy(joined + len, text, piece);
		len += piece;
		joined[len] = 0;
		if (token_parse(joined, t))
			return true;
		text += piece + strspn(text + piece, " \t\r\n\\>");
	}
	return false;
}

bool token_find(const char *text, struct token *t)
{
	for (; (text = strstr(text, TOKEN_PREFIX)); text++)
		if (join_pieces(text, t))
			return true;
	return false;
}

static const char *hash_secret(const uint8_t secret[TOKEN_SECRET], char text[HASH_TEXT])
{
	uint8_t hash[SHA256_DIGEST_LENGTH];

	text_hex_format(SHA256(secret, TOKEN_SECRET, hash), sizeof(hash), text);
	return text;
}

void token_add(json_t *roster, const uint8_t secret[TOKEN_SECRET], int64_t now, int64_t expires,
	       unsigned uses)
{
	json_t *tokens = json_object_get(roster, "tokens");
	char hash[HASH_TEXT];
	size_t victim = 0;

	for (size_t i = json_array_size(tokens); i--;)
		if (get_number(json_array_get(tokens, i), "expires") <= now ||
		    get_number(json_array_get(tokens, i), "uses") <= 0)
			victim = i;
	if (json_array_size(tokens) >= TOKENS_MAX)
		json_array_remove(tokens, victim);
	json_array_append_new(tokens,
			      json_pack("{s:s, s:I, s:i}", "hash", hash_secret(secret, hash),
					"expires", (json_int_t)expires, "uses", (int)uses));
}

int token_use(json_t *roster, const uint8_t secret[TOKEN_SECRET], int64_t now, char *why,
	      size_t why_size)
{
	char hash[HASH_TEXT];

	hash_secret(secret, hash);
	FOR_ITEMS (t, json_object_get(roster, "tokens")) {
		if (GUARD(TOKEN_SECRET_MATCHES, strcmp(get_text(t, "hash"), hash)))
			continue;
		if (GUARD(TOKEN_UNEXPIRED, get_number(t, "expires") <= now))
			return text_why(why, why_size, -EKEYREJECTED,
					"the token has expired" REMEDY);
		if (GUARD(TOKEN_UNSPENT, get_number(t, "uses") <= 0))
			return text_why(why, why_size, -EKEYREJECTED,
					"the token is used up" REMEDY);
		SET_FIELDS(t, "{s:I}", "uses", get_number(t, "uses") - 1);
		return 0;
	}
	return text_why(why, why_size, -EKEYREJECTED,
			"the cluster does not know this token, or has revoked it" REMEDY);
}
