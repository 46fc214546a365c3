/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/device/system_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define FORMAT_PATH(path, fmt)                                                                     \
	do {                                                                                       \
		va_list args;                                                                      \
		va_start(args, fmt);                                                               \
		vsnprintf(path, sizeof(path), fmt, args);                                          \
		va_end(args);                                                                      \
	} while (0)

struct system_paths system_glob(const char *fmt, ...)
{
	struct system_paths it = {0};
	char pattern[PATH_MAX];

	FORMAT_PATH(pattern, fmt);
	(void)glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &it.found);
	return it;
}

char *system_next_path(struct system_paths *it)
{
	if (it->next < it->found.gl_pathc)
		return it->found.gl_pathv[it->next++];
	globfree(&it->found);
	return NULL;
}

struct system_lines system_open(const char *fmt, ...)
{
	char path[PATH_MAX];

	FORMAT_PATH(path, fmt);
	return (struct system_lines){fopen(path, "re")};
}

char *system_next_line(struct system_lines *it)
{
	if (!it->file)
		return NULL;
	if (getline(&it->line, &it->room, it->file) > 0) {
		it->line[strcspn(it->line, "\n")] = 0;
		return it->line;
	}
	free(it->line);
	fclose(it->file);
	return NULL;
}

int system_write(const char *text, const char *fmt, ...)
{
	char path[PATH_MAX];
	int fd, err;

	FORMAT_PATH(path, fmt);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	err = write(fd, text, strlen(text)) < 0 ? -errno : 0;
	close(fd);
	return err;
}

char *system_unescape(char *text)
{
	char *to = text;

	for (const char *p = text; *p; p++) {
		if (p[0] == '\\' && p[1] >= '0' && p[1] <= '3' && p[2] && p[3]) {
			*to++ = (char)((p[1] - '0') * 64 + (p[2] - '0') * 8 + (p[3] - '0'));
			p += 3;
		} else {
			*to++ = *p;
		}
	}
	*to = 0;
	return text;
}

bool system_parse_mount(char *line, struct system_mount *m)
{
	char *rest = strstr(line, " - ");
	unsigned major, minor;
	int at = 0;

	if (!rest ||
	    sscanf(line, "%u %u %u:%u %*s %n", &m->id, &m->parent, &major, &minor, &at) != 4 || !at)
		return false;
	*rest = 0;
	rest = strchr(rest + strlen(" - "), ' '); /* skips the type */
	if (!rest)
		return false;
	rest++;
	line += at;
	m->device = makedev(major, minor);
	m->propagates = strstr(line, " master:") || strstr(line, " shared:");
	m->point = system_unescape(strsep(&line, " "));
	m->source = system_unescape(strsep(&rest, " "));
	m->options = rest ?: "";
	return true;
}
