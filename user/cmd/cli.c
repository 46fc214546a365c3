/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/cli.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/sector.h"
#include "cmd/changes.h"
#include "sys/io/file.h"

static const char *find_code(const struct cli *c, int err)
{
	/* Otherwise a program would take every volume for deleted. */
	if (c->cluster.lacks_metadata && (err == -XBD_ENOTFOUND || err == -ENOENT))
		err = -ERR_NO_METADATA;
	return error_code(err);
}

int cli_error(struct cli *c, int err, const char *fmt, ...)
{
	const struct cmd *cmd = c->line.cmd;
	char text[WHY_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	text_sanitize_lines(text);
	fflush(stdout);
	fprintf(stderr, "xbd%s%s: %s\n", cmd ? " " : "", cmd ? cmd->words : "", text);
	json_decref(c->error);
	c->error = json_pack("{s:{s:s, s:o?}}", "error", "code", find_code(c, err), "message",
			     json_string(text));
	return err == -ERR_USAGE ? CMD_USAGE : CMD_FAILED;
}

int cli_file_error(struct cli *c, int err, const char *verb, const char *path)
{
	return cli_result(c, FILE_FAIL(c->cluster.why, err, verb, path));
}

int cli_check_name(struct cli *c, const char *name, const char *what)
{
	char why[CMD_WHY_MAX];

	return text_name(name, what, why, sizeof(why)) ? cli_usage(c, "%s", why) : 0;
}

int cli_result(struct cli *c, int err)
{
	return err ? cli_error(c, err, "%s", c->cluster.why) : 0;
}

void cli_note(const char *fmt, ...)
{
	char text[2 * WHY_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	fflush(stdout);
	fprintf(stderr, "note: %s\n", text_sanitize_lines(text));
}

void cli_copy_options(const struct cli *c, const char *options[CLI_OPTIONS_MAX + 1])
{
	static const char *const names[] = {"--config", "--meta", "--key-file", "--run-dir"};

	_Static_assert(2 * sizeof(names) / sizeof(names[0]) <= CLI_OPTIONS_MAX, "they fit");
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const char *value = i ? cmd_opt(&c->line, names[i] + 2) : c->line.config;

		if (!value)
			continue;
		*options++ = names[i];
		*options++ = value;
	}
	*options = NULL;
}

int cli_open(struct cli *c)
{
	return cli_result(c, cluster_open(&c->cluster, false));
}

int cli_list_volumes(struct cli *c, struct meta_volume **v, size_t *n)
{
	int err = cluster_open(&c->cluster, false);

	if (!err && (err = meta_volume_list(c->cluster.meta, v, n)))
		cluster_result(&c->cluster, err);
	return cli_result(c, err);
}

int cli_json(struct cli *c, json_t *o)
{
	char *text;

	if (command_is_change(&c->line) && !json_object_get(o, "progress"))
		json_object_set_new(o, "changed", json_boolean(command_has_changed(c)));
	text = c->line.json && o ? json_dumps(o, JSON_INDENT(2)) : NULL;
	c->has_printed_json = true;
	json_decref(o);
	if (c->line.json && !text)
		return cli_error(c, -ENOMEM, "out of memory, or a name is not valid UTF-8");
	if (text)
		puts(text);
	free(text);
	return CMD_OK;
}

int cli_read_sector_size(struct cli *c, uint32_t *size)
{
	uint64_t given = cmd_opt_size(&c->line, "sector-size", *size);

	if (cmd_opt(&c->line, "sector-size") && given != SECTOR_SMALL && given != SECTOR_LARGE)
		return cli_usage(c, "--sector-size: must be 512 or 4096");
	*size = (uint32_t)given;
	return 0;
}

json_t *number_json(int64_t n)
{
	return n < 0 ? json_null() : json_integer(n);
}
