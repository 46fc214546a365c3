/* SPDX-License-Identifier: BSD-2-Clause */
/* Statements about the file servers, and the backups on them. */
#include <fnmatch.h>
#include <sys/stat.h>

#include "script.h"

#define PATHS_MAX 256

static int compare_paths(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

const char *script_find_path(const char *pattern, int n)
{
	const char *all[PATHS_MAX];
	int count = 0;

	for (const struct file *f = *nas_list("/nas"); f && count < PATHS_MAX; f = f->next)
		if (!fnmatch(pattern, f->path, FNM_PATHNAME))
			all[count++] = f->path;
	qsort(all, (size_t)count, sizeof(*all), compare_paths);
	n += n < 0 ? count : 0;
	return n >= 0 && n < count ? all[n] : NULL;
}

static const char *take_path(struct statement *s)
{
	const char *path = script_find_path(take_word(s), -1);

	if (!path)
		script_fail("there is no such file");
	return path;
}

static void change_file(const char *verb, struct statement *s)
{
	const char *path = take_path(s);
	struct buffer *content = &file_find(path)->content;

	if (!strcmp(verb, "damage"))
		content->bytes[*s->rest ? take_number(s) : content->len / 2] ^= 1;
	else if (!strcmp(verb, "remove"))
		nas_remove(strdup(path));
	else if (!strcmp(verb, "copy"))
		nas_copy(path, strchr(s->rest, '*') ? take_path(s) : take_word(s));
	else if (strcmp(verb, "has"))
		violation("script", "nas %s is no statement", verb);
}

const char *play_nas(struct statement *s)
{
	const char *verb = take_word(s);

	if (!strcmp(verb, "up"))
		nas = (struct nas){.files = nas.files, .mount_point = nas.mount_point};
	else if (!strcmp(verb, "hangs"))
		nas.hung_until = world.now + take_number(s) * NS_S;
	else if (!strcmp(verb, "absent"))
		nas.is_absent = true;
	else if (!strcmp(verb, "full"))
		nas.is_full = true;
	else if (!strcmp(verb, "garbles"))
		nas.garbles = true;
	else if (!strcmp(verb, "fails"))
		nas.failing = s->rest;
	else if (!strcmp(verb, "read-only"))
		nas.read_only |= 1u << s->host;
	else if (!strcmp(verb, "directory") || !strcmp(verb, "file"))
		file_create(take_word(s), *verb == 'd' ? S_IFDIR : S_IFREG);
	else if (!strcmp(verb, "lacks"))
		return script_find_path(take_word(s), 0) ? SCRIPT_FAILS : SCRIPT_OK;
	else
		change_file(verb, s);
	return SCRIPT_OK;
}

/* Without a command, which would report damage. */
const char *play_backups(struct statement *s)
{
	const char *pattern = format("%s/*Z/backup.json", take_word(s)), *found = "", *path;

	for (int i = 0; (path = script_find_path(pattern, i)); i++)
		found = format(
			"%s%c", found,
			strstr(file_find(path)->content.bytes ?: "", "\"base\": \"\"") ? 'F' : 'i');
	if (strcmp(found, s->rest))
		script_fail("it has %s", found);
	return SCRIPT_OK;
}

void script_advance_days(unsigned days)
{
	for (struct machine *m = world.machine; m < world.machine + MACHINES; m++)
		m->wall_ns += days * 24 * NS_HOUR;
}

const char *play_days(struct statement *s)
{
	const char *result = SCRIPT_OK;

	for (uint64_t n = take_number(s); n-- && !strcmp(result, SCRIPT_OK);) {
		script_advance_days(1);
		if (*s->rest)
			result = script_await(script_start(s->host, s->rest));
	}
	return result;
}
