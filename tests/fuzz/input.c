/* SPDX-License-Identifier: BSD-2-Clause */
#include "input.h"

#include <ftw.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define PLACES_MAX 2048u

char *input_text(const uint8_t *data, size_t size)
{
	char *text = calloc(1, size + 1);

	XBD_ASSERT(text);
	return size ? memcpy(text, data, size) : text;
}

const char *input_file(const void *data, size_t size)
{
	static char path[32];
	static int fd = -1;

	if (fd < 0) {
		fd = memfd_create("input", MFD_CLOEXEC);
		snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	}
	if (fchmod(fd, 0600) || ftruncate(fd, 0) || pwrite(fd, data, size, 0) != (ssize_t)size)
		abort();
	return path;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static void remove_dir(void)
{
	(void)nftw(input_dir(), remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

const char *input_dir(void)
{
	static char template[] = "/tmp/xbd-fuzz-XXXXXX", *dir;

	if (!dir && (!(dir = mkdtemp(template)) || atexit(remove_dir)))
		abort();
	return dir;
}

struct places {
	struct place {
		json_t *parent, *value;
		const char *key; /* NULL in an array */
		size_t index;
	} at[PLACES_MAX];
	size_t n;
};

static void add_children(struct places *all, json_t *parent)
{
	const char *key;
	json_t *value;
	size_t i;

	json_object_foreach(parent, key, value)
	{
		if (all->n < PLACES_MAX)
			all->at[all->n++] = (struct place){parent, value, key};
	}
	json_array_foreach(parent, i, value)
	{
		if (all->n < PLACES_MAX)
			all->at[all->n++] = (struct place){parent, value, NULL, i};
	}
}

static json_t *change_text(const json_t *old, unsigned *seed)
{
	char text[1100];
	size_t len = (size_t)snprintf(text, sizeof(text) / 2, "%s", json_string_value(old) ?: "x");
	size_t at = (size_t)rand_r(seed) % (strlen(text) + 1);

	if (rand_r(seed) % 4)
		text[at] = (char)(rand_r(seed) % 128);
	if (rand_r(seed) % 4 || len >= sizeof(text) / 2)
		return json_stringn(text, strnlen(text, len));
	len = (size_t)rand_r(seed) % sizeof(text) | 1;
	return json_stringn(memset(text, 'a', len), len);
}

static json_t *make_value(const struct places *all, const json_t *old, unsigned *seed)
{
	const uint64_t edge = (1ull << rand_r(seed) % 64) - (unsigned)rand_r(seed) % 2;

	switch (rand_r(seed) % 8) {
	case 0:
		return json_deep_copy(all->at[(size_t)rand_r(seed) % all->n].value);
	case 1:
		return rand_r(seed) % 3 ? json_boolean(edge & 1) : json_null();
	case 2:
		return json_integer(rand_r(seed) % 10 - 1);
	default:
		if (json_is_string(old))
			return change_text(old, seed);
		return json_is_boolean(old) ? json_boolean(json_is_false(old))
					    : json_integer((json_int_t)edge);
	}
}

size_t mutate_json(uint8_t *data, size_t size, size_t max, unsigned seed)
{
	json_auto_t *root = json_loadb((const char *)data, size, 0, NULL);
	OWNED_TEXT *text = NULL;
	static struct places all;
	const struct place *p;
	int action = rand_r(&seed) % 8;

	all.n = 0;
	add_children(&all, root);
	for (size_t i = 0; i < all.n; i++)
		add_children(&all, all.at[i].value);
	if (!all.n)
		return 0;
	p = &all.at[(size_t)rand_r(&seed) % all.n];
	if (action == 0)
		(void)(p->key ? json_object_del(p->parent, p->key)
			      : json_array_remove(p->parent, p->index));
	else if (p->key)
		json_object_set_new(p->parent, p->key, make_value(&all, p->value, &seed));
	else if (action > 2)
		json_array_set_new(p->parent, p->index, make_value(&all, p->value, &seed));
	else
		for (int n = action == 1 ? 1 : rand_r(&seed) % 70; n > 0; n--)
			json_array_append_new(p->parent, json_deep_copy(p->value));
	text = json_dumps(root, JSON_COMPACT);
	if (!text || strlen(text) > max)
		return 0;
	size = strlen(text);
	memcpy(data, text, size);
	return size;
}

size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max) __attribute__((weak));
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned seed);

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned seed)
{
	return (seed % 4 ? mutate_json(data, size, max, seed) : 0)
		       ?: LLVMFuzzerMutate(data, size, max);
}
