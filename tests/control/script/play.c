/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads the scripts, and plays each with and without its guards. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>

#include "script.h"
#include "tests/guard_switch.h"

#define TEXT_MAX      (1u << 20)
#define LINES_MAX     16384u
#define RUNS_MAX      2048u
#define VARIABLES_MAX 64u

struct line {
	const char *file, *text;
	unsigned number;
};

/* These outlast the seeds, so they are not on the heap. */
static struct line lines[LINES_MAX];
static struct run {
	const struct line *head;
	const char *without; /* NULL = all guards are on */
} runs[RUNS_MAX];
static unsigned nlines, nruns;

static PER_SEED const struct line *current;
static PER_SEED const char *failure;
static jmp_buf failed;

/* What follows the first word, if that is `word`. */
static const char *after(const char *text, const char *word)
{
	size_t len = strlen(word);

	return !strncmp(text, word, len) && text[len] == ' ' ? text + len + 1 : NULL;
}

static char *read_file(const char *path)
{
	static char text[TEXT_MAX];
	static size_t used;
	int fd = REAL(open64)(path, O_RDONLY);
	ssize_t len = fd < 0 ? -1 : REAL(read)(fd, text + used, TEXT_MAX - used);

	if (len < 0 || used + (size_t)len == TEXT_MAX) {
		fprintf(stderr, "cannot read %s\n", path);
		exit(2);
	}
	REAL(close)(fd);
	used += (size_t)len + 1;
	return text + used - len - 1;
}

static void add_run(const struct line *head, const char *without)
{
	XBD_ASSERT(nruns < RUNS_MAX);
	runs[nruns++] = (struct run){.head = head, .without = without};
}

static void load_file(const char *path, const char *only, const char *ablated)
{
	const struct line *head = NULL;
	char *rest = read_file(path), *text;

	for (unsigned number = 1; (text = strsep(&rest, "\n")); number++) {
		if (!*text || *text == '#')
			continue;
		if (after(text, "needs")) {
			for (strsep(&text, " "); head && !ablated && text;)
				add_run(head, strsep(&text, " "));
			continue;
		}
		XBD_ASSERT(nlines + 1 < LINES_MAX);
		lines[nlines++] =
			(struct line){.file = basename(path), .text = text, .number = number};
		if (!after(text, "scenario"))
			continue;
		head = strstr(text, only ?: "") ? &lines[nlines - 1] : NULL;
		if (head)
			add_run(head, ablated);
	}
}

uint64_t script_load(char **files, const char *only, const char *ablated)
{
	while (*files)
		load_file(*files++, only, ablated);
	return nruns;
}

void script_fail(const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	failure = format("%s:%u: %s: %s", current->file, current->number, current->text, text);
	_longjmp(failed, 1);
}

const char *take_word(struct statement *s)
{
	const char *word = s->rest;

	if (!*word)
		violation("script", "%s:%u: a word is missing", current->file, current->number);
	s->rest += strcspn(word, " ");
	if (*s->rest)
		*s->rest++ = 0;
	return word;
}

uint64_t take_number(struct statement *s)
{
	return strtoull(take_word(s), NULL, 10);
}

void **script_variable(const char *kind, const char *name)
{
	static PER_SEED struct variable {
		const char *name;
		void *value;
	} all[VARIABLES_MAX];
	const char *key = format("%s %s", kind, name);
	struct variable *v = all;

	while (v->name && strcmp(v->name, key))
		v++;
	XBD_ASSERT(v + 1 < all + VARIABLES_MAX);
	v->name = key;
	return &v->value;
}

static char *expand(const char *text)
{
	const char *found = *script_variable("found", ""), *at;

	while ((at = strstr(text, "$it")))
		text = format("%.*s%s%s", (int)(at - text), text, found, at + strlen("$it"));
	return format("%s", text);
}

static void check_result(const char *result, const char *wanted)
{
	const struct command *last = *script_variable("last", "");

	if (strcmp(wanted, SCRIPT_FAILS) ? strcmp(result, wanted) != 0 : !strcmp(result, SCRIPT_OK))
		script_fail("%s: %s", result, last ? command_errors(last) : "");
}

/* False = its first word is no statement. */
static bool play_line(const struct line *l)
{
	static const struct {
		const char *word;
		const char *(*play)(struct statement *s);
	} table[] = {
#define X(word) {#word, play_##word},
		STATEMENTS(X)
#undef X
	};
	struct statement s = {.host = NODES_MAX, .rest = expand(l->text)};
	char *arrow = strstr(s.rest, " => ");
	const char *word;

	current = l;
	trace("== %s", s.rest);
	if (arrow)
		*arrow = 0;
	word = take_word(&s);
	if (!strncmp(word, "host", 4)) {
		s.host += (unsigned)(word[4] - '1');
		word = take_word(&s);
	} else if (!strncmp(word, "node", 4) && word[4]) {
		s.host = (unsigned)(word[4] - '1');
		word = take_word(&s);
	}
	for (unsigned i = 0; i < COUNT(table); i++)
		if (!strcmp(word, table[i].word)) {
			check_result(table[i].play(&s), arrow ? arrow + strlen(" => ") : SCRIPT_OK);
			return true;
		}
	return false;
}

const char *play_each(struct statement *s)
{
	const struct line *outer = current;

	for (uint64_t i = 0, n = take_number(s); i < n; i++) {
		struct line l = *outer;
		const char *at;

		l.text = format("host%u %s", s->host - NODES_MAX + 1, s->rest);
		while ((at = strchr(l.text, '#')))
			l.text = format("%.*s%lu%s", (int)(at - l.text), l.text, i, at + 1);
		if (!play_line(memcpy(malloc(sizeof(l)), &l, sizeof(l))))
			violation("script", "%s is no statement", s->rest);
	}
	return SCRIPT_OK;
}

static bool is_in_body(const struct line *l)
{
	return l->text && !after(l->text, "scenario") && !after(l->text, "define");
}

static const struct line *find_definition(const struct line *use)
{
	for (const struct line *l = lines; l < use; l++)
		if (l->file == use->file && !strcmp(after(l->text, "define") ?: "", use->text))
			return l;
	violation("script", "%s:%u: %s is not defined", use->file, use->number, use->text);
}

static int direct(void *head)
{
	scenario_configure();
	world.conf.manager.replace_after_s = 30;
	if (_setjmp(failed))
		return 0;
	for (const struct line *l = (const struct line *)head + 1; is_in_body(l); l++) {
		if (play_line(l))
			continue;
		for (const struct line *d = find_definition(l) + 1; is_in_body(d); d++)
			if (!play_line(d))
				violation("script", "%s:%u: no such statement", d->file, d->number);
	}
	return 0;
}

void script_play(uint64_t run)
{
	const struct run *r = &runs[run % nruns];
	const uint64_t seed = 1 + run / nruns;

	guard_switch_off_only(r->without);
	scenario_prepare(seed, 0, UINT64_MAX);
	sim.title = format("seed %lu, \"%s\"%s%s", seed, after(r->head->text, "scenario"),
			   r->without ? " without " : "", r->without ?: "");
	process_run_all(process_spawn(META_SERVER, direct, (void *)r->head));
	if (!r->without && failure)
		violation("unexpected", "%s", failure);
	if (r->without && !failure)
		violation("unproven", "it passes");
	if (r->without)
		report("%s fails at %.200s", r->without, failure);
}
