/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/cli.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"

__attribute__((format(printf, 2, 0))) static void print_error(const struct cli *c, const char *fmt,
							      va_list ap)
{
	fflush(stdout);
	fprintf(stderr, "xbd %s: ", c->line.cmd->words);
	vfprintf(stderr, fmt, ap);
	fputc('\n', stderr);
}

int cli_fail(const struct cli *c, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	print_error(c, fmt, ap);
	va_end(ap);
	return CMD_FAILED;
}

int cli_usage(const struct cli *c, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	print_error(c, fmt, ap);
	va_end(ap);
	return CMD_USAGE;
}

int cli_check_name(const struct cli *c, const char *name, const char *what)
{
	char why[CMD_WHY_MAX];

	return text_name(name, what, why, sizeof(why)) ? cli_usage(c, "%s", why) : 0;
}

int cli_result(const struct cli *c, int err)
{
	return err ? cli_fail(c, "%s", c->cluster.why) : 0;
}

int cli_fail_meta(const struct cli *c)
{
	const char *why = meta_why(c->cluster.meta);

	return cli_fail(c, "%s", *why ? why : "out of memory");
}

void cli_note(const char *fmt, ...)
{
	va_list ap;

	fflush(stdout);
	fputs("note: ", stderr);
	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
}

int cli_open(struct cli *c)
{
	return cli_result(c, cluster_open(&c->cluster, false));
}

int cli_load_nodes(struct cli *c, struct nodes *nodes, bool query)
{
	int err = cluster_open(&c->cluster, false) ?: nodes_load(&c->cluster, nodes);

	if (!err && query && (err = nodes_ask(&c->cluster, nodes)))
		nodes_free(nodes);
	return cli_result(c, err);
}

int cli_json(json_t *o)
{
	int err = o ? json_dumpf(o, stdout, JSON_INDENT(2)) : -1;

	json_decref(o);
	putchar('\n');
	return err ? CMD_FAILED : CMD_OK;
}

const char *cli_uuid(const struct xbd_uuid *u)
{
	static char text[4][XBD_UUID_TEXT];
	static unsigned next;

	xbd_uuid_text(u, text[next % 4]);
	return text[next++ % 4];
}

static char *format_size(uint64_t bytes)
{
	static char text[4][24];
	static unsigned next;

	text_size_human(bytes, text[next % 4], sizeof(text[0]));
	return text[next++ % 4];
}

const char *cli_size(uint64_t bytes)
{
	return format_size(bytes);
}

const char *cli_cell(uint64_t bytes)
{
	char *text = format_size(bytes), *blank = strchr(text, ' ');

	if (blank)
		memmove(blank, blank + 1, strlen(blank));
	return text;
}

const char *cli_standbys(const struct meta_standbys *s)
{
	static char text[sizeof(s->host) + 1];
	size_t at = 0;

	for (uint32_t i = 0; i < s->n; i++)
		at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%s", i ? "," : "",
				       s->host[i]);
	return s->n ? text : "-";
}

json_t *cli_standbys_json(const struct meta_standbys *s)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < s->n; i++)
		json_array_append_new(list, json_string(s->host[i]));
	return list;
}

json_t *cli_used_json(int64_t bytes)
{
	return bytes < 0 ? json_null() : json_integer(bytes);
}

int cli_load_volume(struct cli *c, const char *name, struct nodes *nodes, struct meta_volume *v)
{
	int err = cli_check_name(c, name, "volume name") ?: cli_load_nodes(c, nodes, false);

	if (err || !meta_volume_get(c->cluster.meta, name, v))
		return err;
	nodes_free(nodes);
	return cli_fail_meta(c);
}
