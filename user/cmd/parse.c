/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/parse.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "sys/config/effect.h"

#define SUGGEST_MAX   2	  /* edits between a wrong word and the one suggested */
#define FEW_WORDS_MAX 136 /* with the disks of a server */

struct parse {
	struct cmd_line *line;
	const char *word[CMD_WORDS_MAX];
	unsigned nwords;
	char *why;
	size_t why_size;
};

#define REFUSE(p, ...) text_why((p)->why, (p)->why_size, -EINVAL, __VA_ARGS__)

static const struct cmd_opt *find_in(const struct cmd_opt *opts, const char *name)
{
	size_t len = strcspn(name, "=");

	for (; opts && opts->name; opts++)
		if (!strncmp(opts->name, name, len) && !opts->name[len])
			return opts;
	return NULL;
}

const struct cmd_opt *cmd_find_opt(const struct cmd *cmd, const char *name)
{
	const struct cmd_opt *o = cmd ? find_in(cmd->opts, name) : NULL;

	o = o ? o : find_in(cmd_global_opts, name);
	for (unsigned i = 0; !o && !cmd && i < CMD_ID_END; i++)
		o = find_in(cmd_table[i].opts, name);
	return o;
}

const char *cmd_in_group(const struct cmd *cmd, const char *group)
{
	size_t len = strlen(group);

	if (!len)
		return cmd->words;
	return !strncmp(cmd->words, group, len) && cmd->words[len] == ' ' ? cmd->words + len + 1
									  : NULL;
}

const struct cmd *cmd_find(const char *words)
{
	for (unsigned i = 0; i < CMD_ID_END; i++)
		if (!strcmp(cmd_table[i].words, words))
			return &cmd_table[i];
	return NULL;
}

static bool is_named_by_topic(const struct cmd *cmd)
{
	for (const struct cmd_topic *t = cmd_topics; t->title; t++)
		for (const char *const *words = t->words; *words; words++)
			if (!strcmp(*words, cmd->words))
				return true;
	return false;
}

/* A group stands for those of its commands that no topic names. */
unsigned cmd_list_topic(const struct cmd_topic *topic, const struct cmd *list[CMD_ID_END])
{
	unsigned n = 0;

	for (const char *const *words = topic->words; *words; words++) {
		FOR_GROUP (c, "") {
			if (!strcmp(c->words, *words) ||
			    (cmd_in_group(c, *words) && !is_named_by_topic(c)))
				list[n++] = c;
		}
	}
	return n;
}

static void prefer_nearer(const struct cmd_opt *opts, const char *name, const char **found,
			  unsigned *best)
{
	FOR_OPTIONS (o, opts) {
		if (text_distance(o->name, name) >= *best)
			continue;
		*best = text_distance(o->name, name);
		*found = o->name;
	}
}

/* The command that the first words name; how many words that took. */
static const struct cmd *match_command(const struct parse *p, unsigned *used)
{
	char two[64];
	const struct cmd *one = strchr(p->word[0], ' ') ? NULL : cmd_find(p->word[0]), *cmd;
	/* "receive abort", without a third word, receives a volume of that name. */
	bool is_argument = one && one->arg[0].name && p->nwords == 2 && !p->line->help;

	*used = 2;
	if (p->nwords >= 2 && !is_argument) {
		snprintf(two, sizeof(two), "%s %s", p->word[0], p->word[1]);
		cmd = cmd_find(two);
		if (cmd)
			return cmd;
	}
	*used = 1;
	return one;
}

/* cmd: NULL = among the options of all commands. */
static const char *nearest_opt(const struct cmd *cmd, const char *name)
{
	unsigned best = SUGGEST_MAX + 1;
	const char *found = NULL;

	prefer_nearer(cmd_global_opts, name, &found, &best);
	for (unsigned i = 0; i < CMD_ID_END; i++)
		if (!cmd || cmd == &cmd_table[i])
			prefer_nearer(cmd_table[i].opts, name, &found, &best);
	return found;
}

bool cmd_is_group(const char *word)
{
	for (unsigned i = 0; *word && i < CMD_ID_END; i++)
		if (cmd_in_group(&cmd_table[i], word))
			return true;
	return false;
}

/* The nearest to `word` among first words (group "") or second words. An abbreviation wins. */
static const char *nearest_word(const char *group, const char *word, char *buf, size_t size)
{
	unsigned best = SUGGEST_MAX + 1;
	char candidate[32];

	for (unsigned i = 0; i < CMD_ID_END; i++) {
		const char *words = cmd_in_group(&cmd_table[i], group);
		unsigned distance;

		if (!words)
			continue;
		snprintf(candidate, sizeof(candidate), "%.*s", (int)strcspn(words, " "), words);
		distance = *word && !strncmp(candidate, word, strlen(word))
				   ? 0
				   : text_distance(candidate, word);
		if (distance >= best)
			continue;
		best = distance;
		snprintf(buf, size, "%s", candidate);
	}
	return best <= SUGGEST_MAX ? buf : NULL;
}

/* "list, info, create" of a group. */
static void group_words(const char *group, char *buf, size_t size)
{
	size_t at = 0;

	buf[0] = 0;
	for (unsigned i = 0; i < CMD_ID_END; i++) {
		const char *word = cmd_in_group(&cmd_table[i], group);

		if (word)
			at += (size_t)snprintf(buf + at, size - at, "%s%s", at ? ", " : "", word);
		XBD_ASSERT(at < size);
	}
}

/* What users may type for a command. The first match counts; a NULL word matches any. */
static const struct synonym {
	const char *first, *second, *command;
} synonyms[] = {
	{"ls", NULL, "volume list"},
	{"list", NULL, "volume list"},
	{"create", NULL, "volume create"},
	{"rm", NULL, "volume delete"},
	{"top", NULL, "stats"},
	{"import", NULL, "volume create"},
	{"disk", "add", "node join"},
	{"disk", "remove", "node drain"},
	{"disk", NULL, "node list"},
	{"host", "list", "cluster list"},
	{"host", "add", "cluster join"},
	{"host", "remove", "cluster remove"},
	{"volume", "ls", "volume list"},
	{"volume", "remove", "volume delete"},
	{"volume", "rm", "volume delete"},
	{"volume", "destroy", "volume delete"},
	{"volume", "snapshot", "snapshot create"},
	{"snapshot", "remove", "snapshot delete"},
	{"snapshot", "restore", "snapshot rollback"},
	{"node", "init", "store format"},
	/* A command, and an option that it lacks. */
	{"host apply", "--undo", "host undo"},
	{"manager", "--dry-run", "manager status"},
	{"manager", "--pause", "manager pause"},
	{"manager", "--resume", "manager resume"},
	{"node drain", "--undo", "node undrain"},
	{"node maintenance", "--end", "node end-maintenance"},
	{"rebalance", "--undo", "rebalance cancel"},
	{"receive", "--abort", "receive abort"},
	{"receive", "--offset", "receive offset"},
	{"snapshot schedule", "--off", "snapshot unschedule"},
};

static int refuse_synonym(struct parse *p, const char *first, const char *second)
{
	for (const struct synonym *s = synonyms; s < synonyms + sizeof(synonyms) / sizeof(*s); s++)
		if (!strcmp(s->first, first) && (!s->second || !strcmp(s->second, second)))
			return REFUSE(p, "no command \"%s%s%s\"; did you mean \"%s\"?", first,
				      s->second ? " " : "", s->second ?: "", s->command);
	return 0;
}

static int unknown_word(struct parse *p)
{
	const char *first = p->word[0], *second = p->nwords > 1 ? p->word[1] : "", *near;
	char buf[32], all[256];

	if (refuse_synonym(p, first, second))
		return -EINVAL;
	if (!cmd_is_group(first)) {
		near = nearest_word("", first, buf, sizeof(buf));
		if (near)
			return REFUSE(p, "no command \"%s\"; did you mean \"%s\"?", first, near);
		return REFUSE(p, "no command \"%s\"; see \"xbd help --all\"", first);
	}
	group_words(first, all, sizeof(all));
	if (p->nwords < 2)
		return REFUSE(p, "\"%s\" needs one of: %s", first, all);
	near = nearest_word(first, p->word[1], buf, sizeof(buf));
	if (near)
		return REFUSE(p, "no command \"%s %s\"; did you mean \"%s %s\"?", first, p->word[1],
			      first, near);
	return REFUSE(p, "no command \"%s %s\"; expected one of: %s", first, p->word[1], all);
}

/* One "--option"; *i moves over its value. Which command it belongs to is checked later. */
static int take_option(struct parse *p, int argc, char **argv, int *i)
{
	const char *name = argv[*i] + 2, *eq = strchr(name, '=');
	const struct cmd_opt *o = cmd_find_opt(NULL, name);
	struct cmd_line *line = p->line;
	char copy[64];

	if (line->nvalues == sizeof(line->value) / sizeof(line->value[0]))
		return REFUSE(p, "too many options");
	if (!o) {
		const struct cmd *cmd = p->nwords ? match_command(p, &(unsigned){0}) : NULL;
		const char *near;

		if (cmd && refuse_synonym(p, cmd->words, argv[*i]))
			return -EINVAL;
		snprintf(copy, sizeof(copy), "%.*s", (int)strcspn(name, "="), name);
		near = nearest_opt(cmd, copy);
		return REFUSE(p,
			      near ? "no option \"--%s\"; did you mean \"--%s\"?"
				   : "no option \"--%s\"",
			      copy, near);
	}
	if (eq && !o->arg)
		return REFUSE(p, "--%s takes no value", o->name);
	if (!eq && o->arg && *i + 1 >= argc)
		return REFUSE(p, "--%s needs a value: %s", o->name, o->arg);
	line->value[line->nvalues].opt = o;
	line->value[line->nvalues++].text = eq ? eq + 1 : o->arg ? argv[++*i] : "";
	return 0;
}

static int split_line(struct parse *p, int argc, char **argv)
{
	bool only_words = false;

	for (int i = 1; i < argc; i++) {
		const char *a = argv[i];

		if (!only_words && !strcmp(a, "--")) {
			only_words = true;
		} else if (!only_words && !strcmp(a, "-h")) {
			p->line->help = true;
		} else if (!only_words && !strncmp(a, "--", 2)) {
			if (take_option(p, argc, argv, &i))
				return -EINVAL;
		} else if (!only_words && a[0] == '-' && a[1]) {
			return REFUSE(p, "no option \"%s\"; options begin with two dashes", a);
		} else if (p->nwords == CMD_WORDS_MAX) {
			return REFUSE(p, "too many arguments");
		} else {
			p->word[p->nwords++] = a;
		}
	}
	return 0;
}

/* "a, b" and "a;b" become "a,b", in argv. A text of only separators stays, and is refused later. */
static void tidy_list(const char *placeholder, const char *list)
{
	static const char separators[] = ",; \t\r\n";
	const char *from = list + strspn(list, separators);
	char *to = (char *)list;

	if (!cmd_is_list(placeholder) || !*from || !strpbrk(list, separators + 1))
		return;
	while (*from) {
		size_t len = strcspn(from, separators);

		memmove(to, from, len);
		to += len;
		from += len + strspn(from + len, separators);
		*to++ = *from ? ',' : 0;
	}
}

static int take_args(struct parse *p, unsigned used)
{
	struct cmd_line *line = p->line;
	enum cmd_id id = line->cmd->id;
	unsigned n = 0;

	if (p->nwords > FEW_WORDS_MAX && id != CMD_export && id != CMD_worker_add &&
	    id != CMD_worker_remove)
		return REFUSE(p, "too many arguments");
	for (; n < CMD_ARGS_MAX && line->cmd->arg[n].name; n++) {
		const struct cmd_arg *a = &line->cmd->arg[n];

		if (used < p->nwords)
			tidy_list(a->name, p->word[used]);
		if (used < p->nwords)
			line->arg[line->nargs++] = p->word[used++];
		else if (!a->optional && !line->help)
			return REFUSE(p, "%s is missing", a->name);
		while (cmd_arg_repeats(a) && used < p->nwords)
			line->arg[line->nargs++] = p->word[used++];
	}
	if (used < p->nwords && cmd_is_group(line->cmd->words))
		return unknown_word(p);
	if (used < p->nwords)
		return REFUSE(p, "unexpected argument \"%s\"", p->word[used]);
	return 0;
}

/* Sets the option's key; what is wrong goes to why without the key: the user wrote an option. */
static int set_conf(const struct cmd_opt *o, struct xbd_conf *c, const char *text, char *why,
		    size_t why_size)
{
	bool is_path = conf_find(o->conf)->kind == CONF_PATH || !strcmp(o->conf, "meta");
	char value[2 * CONF_PATH_MAX], what[CONF_WHY_MAX], cwd[CONF_PATH_MAX];
	int n;

	/* Paths on the command line may be relative; those in the configuration may not. */
	if (is_path && *text && *text != '/' && !strchr(text, ':') && getcwd(cwd, sizeof(cwd)))
		n = snprintf(value, sizeof(value), "%s/%s", cwd, text);
	else
		n = snprintf(value, sizeof(value), "%s", o->arg ? text : "true");
	if ((size_t)n >= sizeof(value))
		return text_why(why, why_size, -EINVAL, "too long");
	if (conf_set(c, o->conf, value, what, sizeof(what)))
		return text_why(why, why_size, -EINVAL, "%s", what + strlen(o->conf) + 2);
	return 0;
}

/* Text of the value against the option's kind; what is wrong goes to why without the option. */
static int check_value(const struct cmd_opt *o, const char *text, char *why, size_t why_size)
{
	struct xbd_conf c;
	uint64_t v;

	switch (o->kind) {
	case OPT_SIZE:
		return text_size(text, &v, why, why_size);
	case OPT_GROWTH:
		return text_size(text + (*text == '+'), &v, why, why_size);
	case OPT_NUMBER:
		return text_number(text, o->min, o->max, &v, why, why_size);
	case OPT_SECONDS:
		return text_time(text, 1000, o->min, o->max, &v, why, why_size);
	case OPT_LABEL:
		return *text ? text_name(text, "name", why, why_size) : 0;
	case OPT_ADDR:
		return addresses_split(text, (char[XBD_ADDR_TEXT]){0}, (char[XBD_MORE_TEXT]){0},
				       why, why_size);
	case OPT_NAME:
		return text_name(text, "name", why, why_size);
	case OPT_CONF:
		conf_defaults(&c);
		return set_conf(o, &c, text, why, why_size)
			       ?: conf_check_value(&c, conf_find(o->conf), why, why_size);
	case OPT_TEXT:
	case OPT_PATH:
		return *text ? 0 : text_why(why, why_size, -EINVAL, "must not be empty");
	case OPT_FLAG:
		break;
	}
	return 0;
}

/* Options belong to this command or to all; values are right; what is required is there. */
static int check_options(struct parse *p)
{
	struct cmd_line *line = p->line;
	char what[CMD_WHY_MAX] = "";

	for (unsigned i = 0; i < line->nvalues; i++) {
		struct cmd_value *v = &line->value[i];
		const char *name = v->opt->name;
		const struct cmd_opt *o = cmd_find_opt(line->cmd, name);

		if (!o) {
			snprintf(what, sizeof(what), "--%s", name);
			return refuse_synonym(p, line->cmd->words, what)
				       ?: REFUSE(p, "\"%s\" has no option %s", line->cmd->words,
						 what);
		}
		XBD_ASSERT(!o->arg == !v->opt->arg);
		v->opt = o;
		if (o->kind != OPT_CONF)
			tidy_list(o->arg, v->text);
		if (check_value(o, v->text, what, sizeof(what)))
			return REFUSE(p, "--%s: %s", name, what);
	}
	for (const struct cmd_opt *o = line->cmd->opts; o && o->name; o++)
		if (o->required && !cmd_opt(line, o->name) && !line->help)
			return REFUSE(p, "--%s %s is missing", o->name, o->arg);
	return 0;
}

int cmd_parse(int argc, char **argv, struct cmd_line *line, char *why, size_t why_size)
{
	struct parse p = {.line = line, .why = why, .why_size = why_size};
	unsigned used;

	*line = (struct cmd_line){0};
	if (split_line(&p, argc, argv))
		return -EINVAL;
	line->help |= cmd_opt(line, "help") != NULL;
	line->json = cmd_opt(line, "json") != NULL;
	line->config = cmd_opt(line, "config");
	if (cmd_opt(line, "version") && !line->help) {
		line->cmd = cmd_find("version");
		return check_options(&p);
	}
	if (!p.nwords)
		return 0;
	line->cmd = match_command(&p, &used);
	if (!line->cmd && line->help && p.nwords == 1 && cmd_is_group(p.word[0])) {
		line->group = p.word[0];
		return 0;
	}
	if (!line->cmd)
		return unknown_word(&p);
	return take_args(&p, used) ?: check_options(&p);
}

const char *cmd_opt(const struct cmd_line *line, const char *name)
{
	for (unsigned i = line->nvalues; i-- > 0;)
		if (!strcmp(line->value[i].opt->name, name))
			return line->value[i].text;
	return NULL;
}

uint64_t cmd_opt_size(const struct cmd_line *line, const char *name, uint64_t otherwise)
{
	const char *text = cmd_opt(line, name);
	uint64_t v = otherwise;
	int err = text ? text_size(text + (*text == '+'), &v, NULL, 0) : 0;

	XBD_ASSERT(!err); /* cmd_parse has checked it */
	return v;
}

uint64_t cmd_opt_number(const struct cmd_line *line, const char *name, uint64_t otherwise)
{
	const char *text = cmd_opt(line, name);
	uint64_t v = otherwise;
	int err = text ? text_time(text, 1000, 0, UINT64_MAX, &v, NULL, 0) : 0;

	XBD_ASSERT(!err); /* cmd_parse has checked it */
	return v;
}

int cmd_apply(const struct cmd_line *line, struct xbd_conf *c, char *why, size_t why_size)
{
	for (unsigned i = 0; i < line->nvalues; i++) {
		const struct cmd_opt *o = line->value[i].opt;

		if (o->conf && set_conf(o, c, line->value[i].text, why, why_size))
			return -EINVAL;
	}
	return 0;
}
