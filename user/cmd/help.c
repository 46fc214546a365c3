/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdlib.h>
#include <string.h>

#include "cmd/doc.h"
#include "cmd/parse.h"

#define WIDTH	     78
#define SYNOPSIS_MAX 64

/* `text` from column `indent` on, wrapped; the cursor is at column `at`. */
static void print_wrapped(FILE *f, const char *text, int indent, int at)
{
	while (*text) {
		int len = (int)strcspn(text, " \n");

		if (at > indent && at + 1 + len > WIDTH) {
			fputc('\n', f);
			at = 0;
		} else if (at > indent) {
			fputc(' ', f);
			at++;
		}
		for (; at < indent; at++)
			fputc(' ', f);
		fwrite(text, 1, (size_t)len, f);
		at += len;
		text += len;
		if (!strncmp(text, "\n\n", 2)) {
			fputs("\n\n", f);
			at = 0;
		}
		text += strspn(text, " \n");
	}
	fputc('\n', f);
}

/* "  left    text" with the text at column 26, on its own line if left is too long. */
static void print_item(FILE *f, const char *left, const char *text)
{
	int at = fprintf(f, "  %s", left);

	if (at > 24) {
		fputc('\n', f);
		at = 0;
	}
	print_wrapped(f, text, 26, at);
}

static void print_options(FILE *f, const struct cmd_opt *opts)
{
	char left[64];

	FOR_OPTIONS (o, opts) {
		snprintf(left, sizeof(left), o->arg ? "--%s %s" : "--%s", o->name, o->arg);
		print_item(f, left, o->text);
	}
}

static void print_usage_options(FILE *f, const struct cmd_opt *opts)
{
	FOR_OPTIONS (o, opts)
		fprintf(f, o->required ? " --%s%s%s" : " [--%s%s%s]", o->name, o->arg ? " " : "",
			o->arg ?: "");
}

/* "volume move NAME FROM-NODE TO-NODE" */
static const char *format_synopsis(const struct cmd *cmd, char buf[SYNOPSIS_MAX])
{
	int at = snprintf(buf, SYNOPSIS_MAX, "%s", cmd->words);

	for (unsigned i = 0; i < CMD_ARGS_MAX && cmd->arg[i].name && at < SYNOPSIS_MAX; i++)
		at += snprintf(buf + at, (size_t)(SYNOPSIS_MAX - at),
			       cmd->arg[i].optional ? " [%s]" : " %s", cmd->arg[i].name);
	return buf;
}

void doc_usage(FILE *f, const struct cmd *cmd)
{
	char synopsis[SYNOPSIS_MAX];

	fprintf(f, "xbd %s", format_synopsis(cmd, synopsis));
	print_usage_options(f, cmd->opts);
	if (cmd->json)
		fputs(" [--json]", f);
	fputc('\n', f);
}

static void print_commands(FILE *f, const char *group)
{
	char synopsis[SYNOPSIS_MAX];

	FOR_GROUP (c, group)
		print_item(f, format_synopsis(c, synopsis), c->text);
}

static void print_topic(FILE *f, const struct cmd_topic *topic)
{
	const struct cmd *list[CMD_ID_END];
	unsigned n = cmd_list_topic(topic, list);
	char synopsis[SYNOPSIS_MAX];

	fprintf(f, "\n%s:\n", topic->title);
	for (unsigned i = 0; i < n; i++)
		print_item(f, format_synopsis(list[i], synopsis), list[i]->text);
}

void doc_command(FILE *f, const struct cmd *cmd)
{
	char *more = cmd_explanation(cmd->id);

	fputs("usage: ", f);
	doc_usage(f, cmd);
	fputc('\n', f);
	print_wrapped(f, more ?: cmd->text, 0, 0);
	free(more);
	if (cmd_is_group(cmd->words)) {
		fputs("\ncommands:\n", f);
		print_commands(f, cmd->words);
	}
	if (cmd->opts) {
		fputs("\noptions:\n", f);
		print_options(f, cmd->opts);
	}
	fputs("\nglobal options:\n", f);
	print_options(f, cmd_global_opts);
	if (*cmd_examples(cmd->id))
		fputs("\nexamples:\n", f);
	FOR_EXAMPLES (p, cmd->id)
		fprintf(f, "  %.*s\n", (int)strcspn(p, "\n"), p);
}

bool doc_group(FILE *f, const char *word)
{
	if (!cmd_is_group(word))
		return false;
	fprintf(f, "usage: xbd %s COMMAND [...]\n\ncommands:\n", word);
	print_commands(f, word);
	fprintf(f, "\n\"xbd help %s COMMAND\" describes a command.\n", word);
	return true;
}

void doc_everyday(FILE *f)
{
	static const char *const everyday[] = {"status",	 "df",
					       "events",	 "volume list",
					       "volume create",	 "volume resize",
					       "volume delete",	 "map",
					       "volume publish", "snapshot create",
					       "snapshot list",	 "node list",
					       "node join",	 "node maintenance",
					       "cluster list",	 "cluster upgrade"};

	fputs("usage: xbd COMMAND [...]\n\n", f);
	for (size_t i = 0; i < sizeof(everyday) / sizeof(*everyday); i++)
		fprintf(f, "  %-18s%s\n", everyday[i], cmd_find(everyday[i])->text);
	fputs("\n\"xbd help --all\" lists all commands, and \"xbd help COMMAND\" describes one.\n"
	      "See also xbd(1) and xbd(7).\n",
	      f);
}

void doc_overview(FILE *f)
{
	fputs("usage: xbd COMMAND [...]\n\n"
	      "xbd turns the disks of several machines into replicated block devices.\n",
	      f);
	for (const struct cmd_topic *t = cmd_topics; t->title; t++)
		print_topic(f, t);
	fputs("\nGlobal options:\n", f);
	print_options(f, cmd_global_opts);
	fputs("\n\"xbd help COMMAND\" describes a command. See also xbd(1) and xbd(7).\n", f);
}

void doc_xbdd(FILE *f)
{
	fputs("usage: xbdd", f);
	print_usage_options(f, cmd_xbdd_opts);
	fputs("\n\nRuns the storage daemon of one xbd node.\n\noptions:\n", f);
	print_options(f, cmd_xbdd_opts);
	for (const struct cmd_opt *o = cmd_global_opts; o->name; o++) {
		const struct cmd_opt one[] = {*o, {NULL}};

		if (!strcmp(o->name, "config") || !strcmp(o->name, "run-dir") ||
		    !strcmp(o->name, "help") || !strcmp(o->name, "version"))
			print_options(f, one);
	}
}
