/* SPDX-License-Identifier: BSD-2-Clause */
/* `sim --play`: plays scripts, compares what they cause with what they say, or writes it there. */
#include <getopt.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>

#include "ablate.h"
#include "player.h"

struct mode {
	bool update, rules_off, list;
};

static void usage(FILE *f)
{
	fprintf(f,
		"usage: sim --play [--update | --rules-off | --list] [--trace] DIRECTORY | "
		"FILE...\n"
		"  --update     write down what the sentences cause\n"
		"  --rules-off  only scripts with a rule, without it: a violation must be found\n"
		"  --list       what the scripts show\n"
		"sentences:\n");
	play_help(f);
}

/* Lines of `text`, cut in place. */
static unsigned split(char *text, char **line, unsigned max)
{
	unsigned n = 0;
	char *end;

	for (char *at = text; n < max && (end = strchr(at, '\n')); at = end + 1) {
		*end = 0;
		line[n++] = at;
	}
	return n;
}

/* What lies between the first and the last line that differ. */
static bool compare(const struct script *sc, char *played)
{
	static char *now[8 * PLAY_LINES];
	unsigned n = split(played, now, 8 * PLAY_LINES), was = sc->nlines, same = 0;

	while (same < n && same < was && strcmp(sc->line[same], now[same]) == 0)
		same++;
	while (n > same && was > same && strcmp(sc->line[was - 1], now[n - 1]) == 0) {
		n--;
		was--;
	}
	if (same == n && same == was)
		return true;
	printf("%s:%u: it goes another way now:\n", sc->path, same + 1);
	for (unsigned i = same; i < was; i++)
		printf("-%s\n", sc->line[i]);
	for (unsigned i = same; i < n; i++)
		printf("+%s\n", now[i]);
	return false;
}

static bool write_back(const struct script *sc, const char *text, size_t len)
{
	FILE *f = fopen(sc->path, "w");

	if (f && fwrite(text, 1, len, f) == len && fclose(f) == 0)
		return true;
	perror(sc->path);
	return false;
}

static const char *name_of(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? slash + 1 : path;
}

/* Switches off the rules that a script names. False = one of them does not exist. */
static bool switch_rules_off(const struct script *sc)
{
	char names[sizeof(sc->rules)], *save;
	bool ok = true;

	memcpy(names, sc->rules, sizeof(names));
	for (char *name = strtok_r(names, " ", &save); name && ok;
	     name = strtok_r(NULL, " ", &save))
		ok = ablate_by_name(name);
	return ok;
}

/* The script is played; its text with what it causes now is *text. */
static bool play_text(struct sim *s, struct script *sc, bool lenient, unsigned *line, char **text,
		      size_t *len)
{
	struct play *p = calloc(1, sizeof(*p));
	bool ok;

	if (!p || !(p->out = open_memstream(text, len)))
		abort();
	p->s = s;
	p->lenient = lenient;
	ok = play_script(p, sc);
	fclose(p->out);
	*line = p->line + 1;
	free(p);
	return ok;
}

/*
 * The rule is off: the script must end in the violation that it names, which is what clients or
 * comparisons of stores see. Then once more with invariants.c, which mostly sees something earlier.
 */
static bool must_fail(struct sim *s, struct script *sc)
{
	char *text[2], seen[sizeof(s->why)];
	unsigned line;
	size_t len;
	bool ok;

	if (!switch_rules_off(sc)) {
		fprintf(stderr, "%s: no such rule: %s\n", sc->path, sc->rules);
		return false;
	}
	s->blind = true;
	ok = play_text(s, sc, true, &line, &text[0], &len);
	s->blind = false;
	memcpy(seen, s->why, sizeof(seen));
	(void)play_text(s, sc, true, &line, &text[1], &len);
	free(text[0]);
	free(text[1]);
	if (!ok && strstr(seen, sc->words)) {
		printf("%-16s %s: %s\n", sc->rules, name_of(sc->path), seen);
		if (strcmp(seen, s->why) != 0)
			printf("%-16s   before that, %s\n", "", s->why);
		return true;
	}
	printf("%s: without %s: %s, not \"%s\"\n", sc->path, sc->rules,
	       ok ? "nothing wrong is found" : seen, sc->words);
	return false;
}

static bool play_one(struct sim *s, struct script *sc, const struct mode *m)
{
	char *text;
	unsigned line;
	size_t len;
	bool ok;

	if (m->rules_off)
		return must_fail(s, sc);
	ok = play_text(s, sc, false, &line, &text, &len);
	if (!ok)
		printf("%s:%u: %s\n%s", sc->path, line, s->why, text);
	else
		ok = m->update ? write_back(sc, text, len) : compare(sc, text);
	free(text);
	return ok;
}

struct score {
	unsigned played, failed;
	bool all;		  /* a directory was named */
	bool rules[XBD_RULE_END]; /* that a script shows to be needed */
};

static void play_file(struct sim *s, const char *path, const struct mode *m, struct score *score)
{
	struct script sc;

	if (!script_load(&sc, path)) {
		score->failed++;
	} else if (m->list) {
		printf("%-50s %s\n", name_of(path), sc.nlines ? sc.line[0] : "");
	} else if (!m->rules_off || sc.rules[0]) {
		score->played++;
		score->failed += !play_one(s, &sc, m);
		for (unsigned i = 0; i < XBD_RULE_END; i++)
			score->rules[i] |= guard_is_off(ablate_name((enum xbd_rule)i));
		if (m->rules_off)
			guard_switch_off_only(NULL);
	}
	script_free(&sc);
}

/* All scripts together must show that every rule is needed. */
static void find_missing(struct score *score)
{
	for (unsigned i = 0; i < XBD_RULE_CONTROL; i++) {
		/* Scripts have one shard: A21 is tested in unit/engine/coordinator/test_leases.c,
		 * K4 by seeds, W4 and A21_AWAKE in test_slow_members.c. They have no owner that
		 * ignores marks: see k14 in elsewhere.txt. */
		if (score->rules[i] || i == XBD_RULE_A21_ALL_SHARDS || i == XBD_RULE_K4_JUMP ||
		    i == XBD_RULE_K14_MARK || i == XBD_RULE_W4_BACKOFF || i == XBD_RULE_A21_AWAKE)
			continue;
		printf("no script for %s\n", ablate_name((enum xbd_rule)i));
		score->failed++;
	}
}

/* Files, or all scripts of a directory. */
static int play_all(struct sim *s, char **path, const struct mode *m)
{
	struct score score = {0};
	char pattern[512];
	glob_t found;

	for (; *path; path++) {
		snprintf(pattern, sizeof(pattern), "%s/*.scn", *path);
		if (glob(pattern, 0, NULL, &found) != 0) {
			play_file(s, *path, m, &score);
			continue;
		}
		score.all = true;
		for (size_t i = 0; i < found.gl_pathc; i++)
			play_file(s, found.gl_pathv[i], m, &score);
		globfree(&found);
	}
	if (m->rules_off && score.all)
		find_missing(&score);
	if (!m->list)
		printf("%s %u, failed %u\n", m->rules_off ? "rules switched off" : "scenarios",
		       score.played, score.failed);
	return score.failed || (!score.played && !m->list);
}

int play_main(int argc, char **argv)
{
	static const struct option longs[] = {
		{"update", 0, 0, 'u'}, {"rules-off", 0, 0, 'r'}, {"list", 0, 0, 'l'},
		{"trace", 0, 0, 't'},  {"help", 0, 0, 'h'},	 {0, 0, 0, 0},
	};
	struct mode m = {0};
	struct sim *s = sim_new();
	int opt, status;

	while ((opt = getopt_long(argc, argv, "", longs, NULL)) != -1) {
		m.update |= opt == 'u';
		m.rules_off |= opt == 'r';
		m.list |= opt == 'l';
		s->trace |= opt == 't';
		if (opt == 'h' || opt == '?') {
			usage(opt == 'h' ? stdout : stderr);
			sim_free(s);
			return opt == 'h' ? 0 : 2;
		}
	}
	status = play_all(s, argv + optind, &m);
	sim_free(s);
	return status;
}
