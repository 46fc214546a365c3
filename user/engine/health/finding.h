/* SPDX-License-Identifier: BSD-2-Clause */
/* Health states, and findings: rows of table.h applied to a subject. Pure. */
#ifndef XBD_HEALTH_FINDING_H
#define XBD_HEALTH_FINDING_H

#include <jansson.h>
#include <stdbool.h>

#include "base/name.h"
#include "engine/health/ranges.h"
#include "engine/health/table.h"

/* X(NAME, word, meaning), least severe first. UNKNOWN outranks DEGRADED, which would claim that all
 * I/O is served. */
#define HEALTHS(X)                                                                                 \
	X(GOOD, "healthy", "nothing needs attention")                                              \
	X(DEGRADED, "degraded", "all I/O is served, but something needs attention")                \
	X(UNKNOWN, "unknown", "something could not be queried")                                    \
	X(AT_RISK, "at risk", "all I/O is served, but one more failure can stop it")               \
	X(DOWN, "down", "some I/O is not served")

enum health {
#define X(name, word, meaning) HEALTH_##name,
	HEALTHS(X)
#undef X
		HEALTH_END,
	HEALTH_NOTE = HEALTH_GOOD /* as the severity of a finding */
};

extern const char *const health_words[HEALTH_END], *const health_meanings[HEALTH_END];
extern const int health_exit_codes[HEALTH_END]; /* of "xbd status --health" */

/* HEALTH_GOOD for "note", HEALTH_UNKNOWN for a word of a later version. */
enum health health_parse(const char *word);

static inline enum health health_worse(enum health a, enum health b)
{
	return a > b ? a : b;
}

static inline const char *severity_word(enum health h)
{
	return h == HEALTH_NOTE ? "note" : health_words[h];
}

/* Iterates over a struct with the members `at` and `n`. */
#define FOR_EACH(p, list)                                                                          \
	for (typeof((list).at[0]) *p = (list).at; p && p < (list).at + (list).n; p++)

extern const struct finding_row {
	const char *code, *subject, *cause, *remedy;
	enum health severity;
} finding_table[FINDING_COUNT];

/* FINDING_NONE if this version has no such code. */
enum finding_code finding_find_code(const char *code);

/* The values of a row's placeholders. One that is NULL appears as its name in capitals. */
struct finding_args {
	const char *node, *other, *address, *path, *reason, *n, *m;
	const char *host;    /* as in struct finding */
	const char *context; /* precedes the cause */
	const char *cause;   /* replaces the row's */
};

/* A number as text that lives until the end of the block. */
#define NUMBER(n) finding_number((long long)(n), (char[24]){0})
const char *finding_number(long long n, char text[24]);

struct finding {
	enum finding_code code;
	enum health level;
	char kind[8]; /* of the subject: "export", "node", "volume", "host" or "cluster" */
	char name[XBD_NAME_MAX + 1];
	char node[XBD_NAME_MAX + 1]; /* the node concerned, or "" */
	char host[XBD_NAME_MAX + 1]; /* the host whose failure would explain it, or "" */
	bool is_consequence;	     /* that host is down */
	bool is_cluster_wide;	     /* every host that has the metadata finds it */
	char cause[1024], remedy[704];
	long long resync_bytes, resync_rate; /* remaining, and per second; -1 = not known */
	char snapshot[XBD_NAME_MAX + 1];     /* the one that `ranges` are of; "" = the volume */
	struct ranges ranges;
};

#define FINDING_TEXT_MAX 1820

/* A finding without a subject, as for a log line. Its texts are sanitized. */
struct finding finding_make(enum finding_code code, const struct finding_args *args);
/* "cause; remedy [CODE]" */
const char *finding_line(const struct finding *f, char text[FINDING_TEXT_MAX]);
/* The same in one step, as text that lives until the end of the block. */
#define FINDING_LINE(code, ...)                                                                    \
	finding_format(FINDING_##code, &(struct finding_args){__VA_ARGS__},                        \
		       (char[FINDING_TEXT_MAX]){0})
const char *finding_format(enum finding_code code, const struct finding_args *args,
			   char text[FINDING_TEXT_MAX]);

/* For a log line with its own wording: "text [%s]". */
#define FINDING_CODE(name) (finding_table[FINDING_##name].code)

/* Starts zeroed. */
struct findings {
	struct finding *at;
	size_t n;
	bool incomplete; /* out of memory */
	const char *kind, *name;
	enum health impact;
};

/* Sets the subject of the findings that follow. They are at least as severe as `impact`. */
void findings_about(struct findings *l, const char *kind, const char *name, enum health impact);
/* The result is valid until the next call; NULL = out of memory. */
struct finding *findings_add(struct findings *l, enum finding_code code,
			     const struct finding_args *args);
#define FINDINGS_ADD(l, code, ...)                                                                 \
	findings_add(l, FINDING_##code, &(struct finding_args){__VA_ARGS__})
/* NULL = there is none. */
struct finding *findings_find(const struct findings *l, enum finding_code code, const char *kind,
			      const char *name);
/*
 * Marks the findings whose host is down as consequences. Moves each HOST_DOWN to the front,
 * followed by its consequences, and makes it as severe as they are.
 */
void findings_group_by_host(struct findings *l);

enum health findings_health(const struct findings *l);
/* [{"code","kind","name","level","text","cause","remedy"}], and where they apply "node", "passes",
 * "scope", "caused_by_host", "snapshot", "ranges", "resync_bytes", "resync_rate" and
 * "resync_seconds". */
json_t *findings_json(const struct findings *l);
void findings_free(struct findings *l);

#endif
