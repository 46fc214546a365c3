/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/names.h"

#include <ctype.h>
#include <openssl/sha.h>

#include "sys/config/text.h"

#define HASH_DIGITS 32u
#define STEM_MAX    (XBD_NAME_MAX - HASH_DIGITS - 1)

bool name_is_valid(const char *text)
{
	return !text_name(text, "name", NULL, 0);
}

bool name_is_clone_source(const char *snapshot)
{
	size_t n = strlen(CLONE_PREFIX);

	return !strncmp(snapshot, CLONE_PREFIX, n) && strlen(snapshot + n) == HASH_DIGITS;
}

static void append_hash(struct name *name, const char *text)
{
	uint8_t sum[SHA256_DIGEST_LENGTH];
	const uint8_t *hashed = SHA256((const uint8_t *)text, strlen(text), sum);

	XBD_ASSERT(hashed);
	text_hex_format(sum, HASH_DIGITS / 2, name->text + strlen(name->text));
}

/* A name that looks like a mapped one is mapped too, so that no two names collide. */
static bool is_reserved(const char *text)
{
	const char *tail = strrchr(text, '_');

	return (tail && strlen(tail + 1) == HASH_DIGITS) || name_is_clone_source(text) ||
	       !strncmp(text, "deleted-", strlen("deleted-"));
}

struct name name_map(const char *text)
{
	struct name name = {""};
	size_t n = 0;

	if (name_is_valid(text) && !is_reserved(text)) {
		memcpy(name.text, text, strlen(text));
		return name;
	}
	for (const char *at = text; *at && n < STEM_MAX; at++)
		if (isalnum((unsigned char)*at))
			name.text[n++] = *at;
	if (!n)
		name.text[n++] = 'x';
	name.text[n] = '_';
	append_hash(&name, text);
	return name;
}

struct name name_clone_source(const char *volume)
{
	struct name name = {CLONE_PREFIX};

	append_hash(&name, volume);
	return name;
}

const char *name_of_node_id(const char *id)
{
	size_t n = strlen(NODE_ID_PREFIX);

	return !strncmp(id, NODE_ID_PREFIX, n) && name_is_valid(id + n) ? id + n : NULL;
}

bool name_split(const char *id, struct name *volume, struct name *snapshot)
{
	size_t n = strcspn(id, "@");

	if (!id[n] || n > XBD_NAME_MAX || !name_is_valid(id + n + 1))
		return false;
	snprintf(volume->text, sizeof(volume->text), "%.*s", (int)n, id);
	snprintf(snapshot->text, sizeof(snapshot->text), "%s", id + n + 1);
	return name_is_valid(volume->text);
}
