/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Manual pages from the tables of commands and settings and the texts in man/: one for each
 * command, "xbd-volume-create", one for each group of them, "xbd-volume", and those whose text is
 * in man/PAGE.in.
 */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cmd/doc.h"
#include "cmd/mdoc.h"
#include "cmd/parse.h"
#include "control/errors.h"
#include "engine/health/finding.h"

#define PAGES_MAX (2 * CMD_ID_END + 8)

struct page {
	char file[48];		       /* "xbd-volume-create.1" */
	const struct cmd *cmd;	       /* the command that it is about */
	const struct cmd_group *group; /* or the first word of several: "volume" */
	const char *text;	       /* or the content of man/PAGE.in */
};

/* By section, then by name: the order that mdoc wants for references. */
static int compare_pages(const void *a, const void *b)
{
	const char *x = ((const struct page *)a)->file, *y = ((const struct page *)b)->file;
	const char *xdot = strrchr(x, '.'), *ydot = strrchr(y, '.');
	size_t nx = (size_t)(xdot - x), ny = (size_t)(ydot - y);
	int order = strcmp(xdot, ydot);

	if (!order)
		order = strncmp(x, y, nx < ny ? nx : ny);
	return order ? order : (nx > ny) - (nx < ny);
}

static void add_command_pages(struct page *pages, unsigned *n)
{
	for (const struct cmd_group *g = cmd_groups; g->word; g++) {
		struct page *p = &pages[(*n)++];

		snprintf(p->file, sizeof(p->file), "xbd-%s.1", g->word);
		p->group = g;
	}
	FOR_GROUP (c, "") {
		struct page *p = &pages[(*n)++];

		snprintf(p->file, sizeof(p->file), "xbd-%s.1", c->words);
		for (char *at = p->file; (at = strchr(at, ' '));)
			*at = '-';
		p->cmd = c;
	}
}

/* All of them, made once. */
static const struct page *list_pages(unsigned *n)
{
	static struct page pages[PAGES_MAX];
	static unsigned count;

	if (!count) {
		for (const struct page_text *t = page_texts; t->page; t++) {
			snprintf(pages[count].file, sizeof(pages[0].file), "%s", t->page);
			pages[count++].text = t->text;
		}
		add_command_pages(pages, &count);
		XBD_ASSERT(count <= PAGES_MAX);
		qsort(pages, count, sizeof(pages[0]), compare_pages);
	}
	*n = count;
	return pages;
}

/* Does a reader of `self` want to know of `other`? */
static bool is_related(const struct page *self, const struct page *other)
{
	if (self == other)
		return false;
	if (!strcmp(other->file, "xbd-findings.7") && self->cmd)
		return self->cmd == &cmd_table[CMD_status] || self->cmd == &cmd_table[CMD_doctor] ||
		       self->cmd == &cmd_table[CMD_metrics];
	if (!other->cmd || !strchr(other->cmd->words, ' '))
		return true;
	return self->cmd && other->cmd &&
	       !strncmp(self->cmd->words, other->cmd->words, strcspn(other->cmd->words, " ") + 1);
}

static void put_see_also(FILE *f, const struct page *self)
{
	const char *before = "";
	unsigned n;
	const struct page *pages = list_pages(&n);

	fputs(".Sh SEE ALSO\n", f);
	for (unsigned i = 0; i < n; i++) {
		const char *file = pages[i].file, *dot = strrchr(file, '.');

		/* xbd(7) is not made here, and sorts before this page. */
		if (!strcmp(file, "xbd-findings.7"))
			fprintf(f, "%s.Xr xbd 7", before);
		if (!is_related(self, &pages[i]))
			continue;
		fprintf(f, "%s.Xr %.*s %s", before, (int)(dot - file), file, dot + 1);
		before = " ,\n";
	}
	fputc('\n', f);
}

static void put_synopsis(FILE *f, const struct cmd *c)
{
	fprintf(f, ".Nm xbd\n.Cm %s\n", c->words);
	for (unsigned i = 0; i < CMD_ARGS_MAX && c->arg[i].name; i++) {
		fputs(c->arg[i].optional ? ".Op Ar" : ".Ar", f);
		mdoc_quoted(f, c->arg[i].name);
		fputc('\n', f);
	}
	FOR_OPTIONS (o, c->opts)
		mdoc_option(f, o->required ? "" : "Op ", o);
	if (c->json)
		fputs(".Op Fl \\-json\n", f);
}

static void put_examples(FILE *f, const struct cmd *c)
{
	if (!*cmd_examples(c->id))
		return;
	fputs(".Sh EXAMPLES\n.Bd -literal -offset indent\n", f);
	FOR_EXAMPLES (p, c->id) {
		mdoc_text(f, p, strcspn(p, "\n"));
		fputc('\n', f);
	}
	fputs(".Ed\n", f);
}

static void put_exit_status(FILE *f, const struct cmd_exit *e)
{
	fputs(".Sh EXIT STATUS\n.Bl -tag -width Ds\n", f);
	for (; e->text; e++) {
		fprintf(f, ".It %u\n", e->status);
		mdoc_prose(f, e->text);
	}
	fputs(".El\n", f);
}

static void put_group_commands(FILE *f, const char *group)
{
	fputs(".Bl -tag -width Ds\n", f);
	FOR_GROUP (c, group) {
		fprintf(f, ".It Cm %s\n", c->words);
		mdoc_sentence(f, c->text);
		fprintf(f, "See\n.Xr xbd-%s-%s 1 .\n", group, cmd_in_group(c, group));
	}
	fputs(".El\n", f);
}

static void put_command_page(FILE *f, const struct page *p)
{
	const struct cmd *c = p->cmd;
	char *more = cmd_explanation(c->id);

	mdoc_head(f, p->file, c->text);
	fputs(".Sh SYNOPSIS\n", f);
	put_synopsis(f, c);
	fputs(".Sh DESCRIPTION\n", f);
	if (more)
		mdoc_prose(f, more);
	else
		mdoc_sentence(f, c->text);
	free(more);
	if (cmd_is_group(c->words)) {
		fputs(".Pp\nRelated commands:\n", f);
		put_group_commands(f, c->words);
	}
	if (c->opts) {
		fputs(".Pp\nThe options are:\n", f);
		mdoc_options(f, c->opts);
	}
	fputs(".Pp\nGlobal options are described in\n.Xr xbd 1 .\n", f);
	put_exit_status(f, cmd_exits(c->id));
	put_examples(f, c);
	put_see_also(f, p);
}

static void put_group_page(FILE *f, const struct page *p)
{
	mdoc_head(f, p->file, p->group->text);
	fputs(".Sh SYNOPSIS\n", f);
	FOR_GROUP (c, p->group->word)
		put_synopsis(f, c);
	fputs(".Sh DESCRIPTION\nEach command has its own manual page:\n", f);
	put_group_commands(f, p->group->word);
	put_exit_status(f, cmd_exits(CMD_ID_END));
	put_see_also(f, p);
}

static void put_commands(FILE *f)
{
	for (const struct cmd_topic *t = cmd_topics; t->title; t++) {
		const struct cmd *list[CMD_ID_END];
		unsigned n = cmd_list_topic(t, list);

		fprintf(f, ".Ss %s\n.Bl -tag -width Ds\n", t->title);
		for (unsigned i = 0; i < n; i++) {
			fprintf(f, ".It Cm %s\n", list[i]->words);
			mdoc_prose(f, list[i]->text);
		}
		fputs(".El\n", f);
	}
}

static void put_range(FILE *f, const struct conf_key *k)
{
	char min[24], max[24];

	if (k->kind == CONF_SIZE) {
		text_size_exact(k->min, min, sizeof(min));
		text_size_exact(k->max, max, sizeof(max));
		fprintf(f, "Range: %s to %s.\n", min, max);
	} else if (k->kind == CONF_NUMBER) {
		fprintf(f, "Range: %llu to %llu.\n", (unsigned long long)k->min,
			(unsigned long long)k->max);
	} else if (k->kind == CONF_CHOICE) {
		fputs("One of", f);
		for (const char *p = k->choices; *p; p += strcspn(p, "|"), p += *p == '|')
			fprintf(f, "\n.Ql %.*s%s", (int)strcspn(p, "|"), p,
				p[strcspn(p, "|")] ? " ," : " .");
		fputc('\n', f);
	}
}

static const char *const kind_texts[] = {
	[CONF_TEXT] = "text",
	[CONF_CHOICE] = "text",
	[CONF_BOOL] = "true or false",
	[CONF_NUMBER] = "number",
	[CONF_CPU] = "number",
	[CONF_SIZE] = "size",
	[CONF_PATH] = "absolute path",
	[CONF_ADDR] = "address",
	[CONF_ADDRS] = "list of addresses",
	[CONF_UUID] = "UUID",
	[CONF_NAME] = "name",
	[CONF_NETS] = "address ranges",
	[CONF_MODE] = "octal mode",
	[CONF_QUEUES] = "queue numbers",
	[CONF_MAIL] = "mail addresses",
	[CONF_HOSTS] = "host names",
};

static void put_settings(FILE *f, const char *group)
{
	size_t n;
	const struct conf_key *k = conf_keys(&n);

	fputs(".Bl -tag -width Ds\n", f);
	for (size_t i = 0; i < n; i++) {
		if (strcmp(k[i].group, group))
			continue;
		fprintf(f, ".It Va %s Pq %s\n", k[i].name, kind_texts[k[i].kind]);
		mdoc_sentence(f, k[i].text);
		put_range(f, &k[i]);
		if (*k[i].def)
			fprintf(f, "Default:\n.Ql %s .\n", k[i].def);
	}
	fputs(".El\n", f);
}

static void put_findings(FILE *f)
{
	char text[FINDING_TEXT_MAX];

	for (unsigned code = FINDING_NONE + 1; code < FINDING_COUNT; code++) {
		const struct finding_row *row = &finding_table[code];
		struct finding example = finding_make(code, &(struct finding_args){0});

		fprintf(f, ".It Dv %s Pq %s; %s\n", row->code, severity_word(row->severity),
			row->subject);
		snprintf(text, sizeof(text), "Cause: %s.\n\nRemedy: %s.", example.cause,
			 *row->remedy ? example.remedy : "none needed");
		mdoc_prose(f, text);
	}
}

/* What a line "@word" of a page's text stands for. */
static void put_part(FILE *f, const struct page *p, const char *word)
{
	if (!strcmp(word, "commands")) {
		put_commands(f);
	} else if (!strcmp(word, "global-options")) {
		mdoc_options(f, cmd_global_opts);
	} else if (!strcmp(word, "xbdd-synopsis")) {
		for (const struct cmd_opt *o = cmd_xbdd_opts; o->name; o++)
			mdoc_option(f, "Op ", o);
	} else if (!strcmp(word, "xbdd-options")) {
		mdoc_options(f, cmd_xbdd_opts);
	} else if (!strncmp(word, "settings", strlen("settings"))) { /* and the name of a group */
		put_settings(f, strchr(word, ' ') ? strchr(word, ' ') + 1 : "");
	} else if (!strcmp(word, "error-codes")) {
		for (size_t i = 0; i < sizeof(error_table) / sizeof(error_table[0]); i++) {
			fprintf(f, ".It Dv %s\n", error_table[i].code);
			mdoc_sentence(f, error_table[i].meaning);
		}
	} else if (!strcmp(word, "findings")) {
		put_findings(f);
	} else if (!strcmp(word, "exit-status")) {
		put_exit_status(f, cmd_exits(CMD_ID_END));
	} else {
		XBD_ASSERT(!strcmp(word, "see-also"));
		put_see_also(f, p);
	}
}

/* A page whose text is in man/PAGE.in. */
static void put_text_page(FILE *f, const struct page *p)
{
	char word[32];

	for (const char *line = p->text, *end; *line; line = end) {
		end = line + strcspn(line, "\n") + 1;
		if (*line == '@') {
			snprintf(word, sizeof(word), "%.*s", (int)(end - line) - 2, line + 1);
			put_part(f, p, word);
		} else {
			fwrite(line, 1, (size_t)(end - line), f);
		}
	}
}

const char *doc_page(unsigned i)
{
	unsigned n;
	const struct page *pages = list_pages(&n);

	return i < n ? pages[i].file : NULL;
}

bool doc_man(FILE *f, const char *file)
{
	unsigned n;
	const struct page *p = list_pages(&n), *end = p + n;

	while (p < end && strcmp(p->file, file))
		p++;
	if (p == end)
		return false;
	if (p->cmd)
		put_command_page(f, p);
	else if (p->group)
		put_group_page(f, p);
	else
		put_text_page(f, p);
	return true;
}
