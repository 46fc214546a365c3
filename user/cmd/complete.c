/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/complete.h"

#include <string.h>

#include "cmd/doc.h"
#include "cmd/parse.h"

/* What stands before the word that is to be completed. */
struct before {
	char words[64];		  /* all that are no options: "volume create" */
	const struct cmd *cmd;	  /* NULL = not complete yet */
	unsigned nargs;		  /* behind it */
	const char *first_arg;	  /* of them */
	const struct cmd_opt *of; /* the word is the value of this option; NULL = it is none */
};

void complete_offer(const struct completion *c, const char *word, size_t len)
{
	const char *begun = c->begun + c->settled;

	if (!strncmp(word, begun, strlen(begun)) && strlen(begun) <= len)
		fprintf(c->f, "%.*s%.*s\n", (int)c->settled, c->begun, (int)len, word);
}

static void offer_options(const struct completion *c, const struct cmd_opt *opts)
{
	char text[64];

	FOR_OPTIONS (o, opts) {
		int n = snprintf(text, sizeof(text), "--%s", o->name);

		complete_offer(c, text, (size_t)n);
	}
}

/* The words that can follow `group`: the second ones of its commands, or all first ones for "". */
static void offer_words(const struct completion *c, const char *group)
{
	const char *last = "";

	FOR_GROUP (cmd, group) {
		const char *words = cmd_in_group(cmd, group);
		size_t len = strcspn(words, " ");

		if (len != strcspn(last, " ") || strncmp(words, last, len))
			complete_offer(c, words, len);
		last = words;
	}
}

/* "auto|xdp|udp" */
static void offer_choices(const struct completion *c, const char *choices)
{
	for (; *choices; choices += strcspn(choices, "|"), choices += *choices == '|')
		complete_offer(c, choices, strcspn(choices, "|"));
}

static void offer_value(const struct completion *c, const struct cmd_opt *o)
{
	const struct conf_key *k = o->conf ? conf_find(o->conf) : NULL;

	if (k && k->choices)
		offer_choices(c, k->choices);
	else if (strchr(o->arg, '|'))
		offer_choices(c, o->arg);
	else if (!strcmp(o->arg, "DIR"))
		fputs(":dirs\n", c->f);
	else if (o->kind == OPT_PATH || (k && k->kind == CONF_PATH))
		fputs(":files\n", c->f);
	else if (!strncmp(o->arg, "NODE", 4))
		c->names(c->ctx, "node");
	else if (!strcmp(o->arg, "IF"))
		c->names(c->ctx, "interface");
}

static void offer_argument(const struct completion *c, const struct before *b)
{
	static const char *const names[] = {[COMPLETE_NODE] = "node",
					    [COMPLETE_VOLUME] = "volume",
					    [COMPLETE_DAEMON] = "daemon"};
	enum cmd_complete kind =
		b->nargs < CMD_ARGS_MAX ? b->cmd->arg[b->nargs].complete : COMPLETE_NONE;

	if (kind == COMPLETE_FILE)
		fputs(":files\n", c->f);
	else if (kind == COMPLETE_WORD)
		offer_words(c, b->nargs ? b->first_arg : "");
	else if (kind != COMPLETE_NONE)
		c->names(c->ctx, names[kind]);
}

static void take_word(struct before *b, const char *word)
{
	size_t len = strlen(b->words);

	snprintf(b->words + len, sizeof(b->words) - len, "%s%s", len ? " " : "", word);
	if (cmd_find(b->words))
		b->cmd = cmd_find(b->words);
	else if (b->cmd && !b->nargs++)
		b->first_arg = word;
}

static void take_value(struct completion *c, struct before *b, const char *value)
{
	if (!strcmp(b->of->name, "config"))
		c->config = value;
	else if (!strcmp(b->of->name, "meta"))
		c->meta = value;
	b->of = NULL;
}

/* Some shells cut "--meta=/dir" into three words. */
static void take(struct completion *c, struct before *b, const char *word)
{
	if (!strcmp(word, "="))
		return;
	if (b->of) {
		take_value(c, b, word);
	} else if (!strncmp(word, "--", 2)) {
		const struct cmd_opt *o = cmd_find_opt(b->cmd, word + 2);

		b->of = o && o->arg ? o : NULL;
		if (b->of && strchr(word, '='))
			take_value(c, b, strchr(word, '=') + 1);
	} else {
		take_word(b, word);
	}
}

void complete_line(struct completion *c, int nwords, char **words)
{
	struct before b = {.words = ""};

	for (int i = 0; i + 1 < nwords; i++)
		take(c, &b, words[i]);
	c->begun = nwords && strcmp(words[nwords - 1], "=") ? words[nwords - 1] : "";
	if (b.of) {
		const char *comma = strrchr(c->begun, ',');

		if (comma && strstr(b.of->arg, ",..."))
			c->settled = (size_t)(comma + 1 - c->begun);
		offer_value(c, b.of);
		return;
	}
	if (*c->begun != '-') {
		offer_words(c, b.words);
		if (b.cmd)
			offer_argument(c, &b);
	}
	if (*c->begun && *c->begun != '-')
		return;
	offer_options(c, b.cmd ? b.cmd->opts : NULL);
	offer_options(c, cmd_global_opts);
}

void doc_completion(FILE *f)
{
	fputs("# bash completion for xbd, made by xbd --completion\n"
	      "_xbd()\n{\n"
	      "\tlocal cur=${COMP_WORDS[COMP_CWORD]} xbd=${COMP_WORDS[0]} line kind before=()\n"
	      "\t[[ $cur != = ]] || cur=\n"
	      "\t# xbdd takes the options of xbd node run.\n"
	      "\t[[ $xbd != *xbdd ]] || xbd=${xbd%d} before=(node run)\n"
	      "\tCOMPREPLY=()\n"
	      "\twhile IFS= read -r line; do\n"
	      "\t\tcase $line in\n"
	      "\t\t:files | :dirs)\n"
	      "\t\t\tkind=-f\n"
	      "\t\t\t[[ $line = :files ]] || kind=-d\n"
	      "\t\t\tcompopt -o filenames 2>/dev/null\n"
	      "\t\t\twhile IFS= read -r line; do COMPREPLY+=(\"$line\"); done \\\n"
	      "\t\t\t\t< <(compgen \"$kind\" -- \"$cur\")\n"
	      "\t\t\t;;\n"
	      "\t\t*) COMPREPLY+=(\"$line\") ;;\n"
	      "\t\tesac\n"
	      "\tdone < <(\"$xbd\" --complete \"${before[@]}\" \"${COMP_WORDS[@]:1:COMP_CWORD}\" "
	      "2>/dev/null)\n"
	      "}\n"
	      "complete -F _xbd xbd xbdd\n",
	      f);
}
