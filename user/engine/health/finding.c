/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/finding.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"

#define X(name, word, meaning) word,
const char *const health_words[] = {HEALTHS(X)};
#undef X
#define X(name, word, meaning) meaning,
const char *const health_meanings[] = {HEALTHS(X)};
#undef X
#define X(code, severity, subject, cause, remedy)                                                  \
	{#code, subject, cause, remedy, HEALTH_##severity},
const struct finding_row finding_table[] = {{"", "", "", "", HEALTH_NOTE}, FINDINGS(X)};
#undef X

const int health_exit_codes[] = {[HEALTH_GOOD] = 0,
				 [HEALTH_DEGRADED] = 1,
				 [HEALTH_UNKNOWN] = 1,
				 [HEALTH_AT_RISK] = 3,
				 [HEALTH_DOWN] = 4};

enum health health_parse(const char *word)
{
	for (enum health h = HEALTH_GOOD; h < HEALTH_END; h++)
		if (!strcmp(word, health_words[h]) || !strcmp(word, severity_word(h)))
			return h;
	return HEALTH_UNKNOWN;
}

enum finding_code finding_find_code(const char *code)
{
	for (unsigned k = FINDING_NONE + 1; k < FINDING_COUNT; k++)
		if (!strcmp(finding_table[k].code, code))
			return k;
	return FINDING_NONE;
}

const char *finding_number(long long n, char text[24])
{
	snprintf(text, 24, "%lld", n);
	return text;
}

/* at: the opening brace of a placeholder. */
static const char *find_value(const char *at, const struct finding_args *a)
{
	const char *const values[][3] = {{"{node}", a->node, "NODE"},
					 {"{other}", a->other, "OTHER"},
					 {"{address}", a->address, "ADDRESS"},
					 {"{path}", a->path, "PATH"},
					 {"{reason}", a->reason, "REASON"},
					 {"{n}", a->n, "N"},
					 {"{m}", a->m, "M"},
					 {NULL}};
	unsigned i = 0;

	while (values[i][0] && strncmp(at, values[i][0], strlen(values[i][0])))
		i++;
	XBD_ASSERT(values[i][0]);
	return values[i][1] ? values[i][1] : values[i][2];
}

static void append(char *text, size_t size, const char *more, size_t len)
{
	size_t at = strlen(text);

	snprintf(text + at, size - at, "%.*s", (int)len, more);
}

/* at: the opening brace of {one|many}. */
static void append_form(char *text, size_t size, const char *at, const char *count)
{
	const char *form = (strcmp(count, "1") ? strchr(at, '|') : at) + 1;

	append(text, size, form, strcspn(form, "|}"));
}

static void expand(char *text, size_t size, const char *pattern, const struct finding_args *a)
{
	const char *value = "";

	for (const char *brace; (brace = strchr(pattern, '{')); pattern = strchr(brace, '}') + 1) {
		append(text, size, pattern, (size_t)(brace - pattern));
		if (brace[strcspn(brace, "|}")] == '|') {
			append_form(text, size, brace, value);
		} else {
			value = find_value(brace, a);
			append(text, size, value, size);
		}
	}
	append(text, size, pattern, size);
}

struct finding finding_make(enum finding_code code, const struct finding_args *a)
{
	const struct finding_row *row = &finding_table[code];
	struct finding f = {
		.code = code, .level = row->severity, .resync_bytes = -1, .resync_rate = -1};

	text_copy_sanitized(f.node, sizeof(f.node), a->node ?: "");
	text_copy_sanitized(f.host, sizeof(f.host), a->host ?: "");
	if (a->context)
		snprintf(f.cause, sizeof(f.cause), "%s: ", a->context);
	if (a->cause)
		append(f.cause, sizeof(f.cause), a->cause, sizeof(f.cause));
	else
		expand(f.cause, sizeof(f.cause), row->cause, a);
	expand(f.remedy, sizeof(f.remedy), row->remedy, a);
	text_sanitize(f.cause);
	text_sanitize(f.remedy);
	return f;
}

static int join(const struct finding *f, char text[FINDING_TEXT_MAX])
{
	return snprintf(text, FINDING_TEXT_MAX, "%s%s%s", f->cause, *f->remedy ? "; " : "",
			f->remedy);
}

const char *finding_line(const struct finding *f, char text[FINDING_TEXT_MAX])
{
	int len = join(f, text);

	snprintf(text + len, FINDING_TEXT_MAX - (size_t)len, " [%s]", finding_table[f->code].code);
	return text;
}

const char *finding_format(enum finding_code code, const struct finding_args *args,
			   char text[FINDING_TEXT_MAX])
{
	struct finding f = finding_make(code, args);

	return finding_line(&f, text);
}

void findings_about(struct findings *l, const char *kind, const char *name, enum health impact)
{
	l->kind = kind;
	l->name = name;
	l->impact = impact;
}

struct finding *findings_add(struct findings *l, enum finding_code code,
			     const struct finding_args *args)
{
	struct finding *f = realloc(l->at, (l->n + 1) * sizeof(*f));

	l->incomplete |= !f;
	if (!f)
		return NULL;
	l->at = f;
	f += l->n++;
	*f = finding_make(code, args);
	f->level = health_worse(f->level, l->impact);
	snprintf(f->kind, sizeof(f->kind), "%s", l->kind);
	text_copy_sanitized(f->name, sizeof(f->name), l->name);
	return f;
}

struct finding *findings_find(const struct findings *l, enum finding_code code, const char *kind,
			      const char *name)
{
	FOR_EACH (f, *l)
		if (f->code == code && !strcmp(f->kind, kind) && !strcmp(f->name, name))
			return f;
	return NULL;
}

static void move_forward(struct findings *l, size_t from, size_t to)
{
	struct finding f = l->at[from];

	XBD_ASSERT(to <= from);
	memmove(l->at + to + 1, l->at + to, (from - to) * sizeof(f));
	l->at[to] = f;
}

/* Returns the index after the host's consequences. */
static size_t collect_consequences(struct findings *l, size_t index)
{
	struct finding *host = &l->at[index++];

	for (size_t i = index; i < l->n; i++) {
		if (strcmp(l->at[i].host, host->name))
			continue;
		l->at[i].is_consequence = true;
		host->level = health_worse(host->level, l->at[i].level);
		move_forward(l, i, index++);
	}
	return index;
}

void findings_group_by_host(struct findings *l)
{
	for (size_t done = 0, i = 0; i < l->n; i++) {
		if (l->at[i].code != FINDING_HOST_DOWN)
			continue;
		move_forward(l, i, done);
		done = collect_consequences(l, done);
		i = done - 1;
	}
}

enum health findings_health(const struct findings *l)
{
	enum health worst = l->incomplete ? HEALTH_UNKNOWN : HEALTH_GOOD;

	FOR_EACH (f, *l)
		worst = health_worse(worst, f->level);
	return worst;
}

/* NULL omits the key. */
static json_t *optional(long long n)
{
	return n < 0 ? NULL : json_integer(n);
}

json_t *findings_json(const struct findings *l)
{
	char text[FINDING_TEXT_MAX];
	json_t *list = json_array();

	FOR_EACH (original, *l) {
		struct finding copy = *original, *f = &copy;

		/* Callers edit these, and json_pack() would drop a finding with invalid text. */
		text_sanitize(f->cause);
		text_sanitize(f->remedy);
		text_sanitize(f->snapshot);
		(void)join(f, text);
		json_array_append_new(
			list,
			json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s*, s:s*, "
				  "s:s*, s:s*, s:o*, s:o*, s:o*, s:o*, s:o*}",
				  "code", finding_table[f->code].code, "kind", f->kind, "name",
				  f->name, "level", severity_word(f->level), "text", text, "cause",
				  f->cause, "remedy", f->remedy, "node", *f->node ? f->node : NULL,
				  "snapshot", *f->snapshot ? f->snapshot : NULL, "scope",
				  f->is_cluster_wide ? "cluster" : NULL, "caused_by_host",
				  f->is_consequence ? f->host : NULL, "ranges",
				  ranges_json(&f->ranges), "passes",
				  f->level && !*f->remedy ? json_true() : NULL, "resync_bytes",
				  optional(f->resync_bytes), "resync_rate",
				  optional(f->resync_rate), "resync_seconds",
				  optional(f->resync_rate > 0 ? f->resync_bytes / f->resync_rate
							      : -1)));
	}
	return list;
}

void findings_free(struct findings *l)
{
	free(l->at);
	*l = (struct findings){0};
}
