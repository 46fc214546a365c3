/* SPDX-License-Identifier: BSD-2-Clause */
/* Reading a script, and understanding a sentence of it. */
#include <stdlib.h>
#include <string.h>

#include "player.h"

static const struct {
	const char *name;
	uint8_t type;
} types[] = {
#define X(name, value, to_store, body, text) {#name, value},
	XBD_TYPES(X)
#undef X
};

/* Three equal stores, 50 to 100 us away, that are as patient as by default. */
static const struct options defaults = {
	.n = 3,
	.shards = 1,
	.blocks = 128,
	.cells = 1,
	.delay_us = 50,
	.store_us = 100,
	.depth = 1,
	.think_us = 100,
	.max_blocks = 1,
	.lease_ms = 600,
	.lag_ms = 1000,
	.rto_us = 2000,
	.window = 4194304,
	.co_ops = 64,
	.node_ops = 64,
	.node_kib = 2048,
};

static char *read_all(const char *path)
{
	FILE *f = fopen(path, "r");
	char *text = NULL;
	size_t room = 0;
	ssize_t len;

	if (!f)
		return NULL;
	len = getdelim(&text, &room, 0, f);
	fclose(f);
	if (len >= 0)
		return text;
	free(text);
	return NULL;
}

/* "NAME...: WORDS" */
static bool take_rule(struct script *sc, const char *text)
{
	return sscanf(text, "%95[A-Z0-9_ ]: %95[^\n]", sc->rules, sc->words) == 2;
}

static bool take_line(struct script *sc, const char *line)
{
	if (strncmp(line, "set ", 4) == 0)
		return options_set(&sc->opt, line + 4);
	if (strncmp(line, "rule ", 5) == 0)
		return take_rule(sc, line + 5);
	return true;
}

bool script_load(struct script *sc, const char *path)
{
	*sc = (struct script){.path = path, .text = read_all(path), .opt = defaults};
	if (!sc->text) {
		perror(path);
		return false;
	}
	for (char *at = sc->text, *end; *at; at = end + 1) {
		end = strchr(at, '\n');
		if (!end || sc->nlines == PLAY_LINES) {
			fprintf(stderr, "%s: longer than %u lines, or the last one has no end\n",
				path, PLAY_LINES);
			return false;
		}
		*end = 0;
		sc->line[sc->nlines++] = at;
		if (take_line(sc, at))
			continue;
		fprintf(stderr, "%s:%u: '%s': no such setting\n", path, sc->nlines, at);
		return false;
	}
	return true;
}

void script_free(struct script *sc)
{
	free(sc->text);
	sc->text = NULL;
}

bool script_is_sentence(const char *line)
{
	return *line && *line != '#' && *line != '\t' && *line != ' ' &&
	       strncmp(line, "set ", 4) != 0 && strncmp(line, "rule ", 5) != 0;
}

/* crash = crashes, write = writes, is = are */
static bool same_word(const char *pattern, const char *word)
{
	size_t len = strlen(pattern);

	if (strcmp(pattern, "is") == 0 && strcmp(word, "are") == 0)
		return true;
	if (strncmp(pattern, word, len) != 0)
		return false;
	return !word[len] || strcmp(word + len, "s") == 0 || strcmp(word + len, "es") == 0;
}

static uint32_t host_by_name(const char *word)
{
	if (word[0] >= 'A' && word[0] < (int)('A' + COS_MAX) && !word[1])
		return 1u << (HOST_CO0 + (uint32_t)(word[0] - 'A'));
	if (word[0] == 'r' && word[1] >= '1' && word[1] <= '5' && !word[2])
		return 1u << (word[1] - '1');
	if (strcmp(word, "R") == 0)
		return 1u << HOST_READER;
	if (strcmp(word, "w") == 0)
		return 1u << HOST_WITNESS;
	return strcmp(word, "all") == 0 ? HOSTS_ALL : 0;
}

static uint64_t type_by_name(const char *word)
{
	if (strcmp(word, "everything") == 0)
		return UINT64_MAX;
	for (unsigned i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		if (strcasecmp(types[i].name, word) == 0)
			return 1ull << types[i].type;
	return 0;
}

/* One or more words; returns how many. */
static unsigned take_hosts(char *const *word, struct play_args *a, uint32_t allowed)
{
	uint32_t mask = 0, one;
	unsigned n = 0;

	while (word[n] && ((one = host_by_name(word[n])) || strcmp(word[n], "and") == 0)) {
		if (one != HOSTS_ALL && one & ~allowed)
			return 0;
		mask |= one & allowed;
		n++;
	}
	if (!mask || a->nhosts == 3)
		return 0;
	a->hosts[a->nhosts++] = mask;
	return n;
}

static unsigned take_types(char *const *word, struct play_args *a)
{
	uint64_t one;
	unsigned n = 0;

	while (word[n] && ((one = type_by_name(word[n])) || strcmp(word[n], "and") == 0)) {
		a->types |= one;
		n++;
	}
	return n;
}

static bool take_block(const char *word, struct play_args *a)
{
	unsigned first, last;
	int n = sscanf(word, "%u-%u", &first, &last);

	if (n < 1)
		return false;
	a->block = first;
	a->count = n == 2 && last >= first ? last - first + 1 : 1;
	return first + a->count <= PLAY_BLOCKS;
}

/* How many words stand for what the pattern's word means; 0 = they do not. */
static unsigned match_word(const char *pattern, char *const *word, struct play_args *a)
{
	if (strcmp(pattern, "CO") == 0)
		return take_hosts(word, a, HOSTS_ALL >> HOST_CO0 << HOST_CO0) == 1;
	if (strcmp(pattern, "NODES") == 0)
		return take_hosts(word, a, HOSTS_NODES);
	if (strcmp(pattern, "HOSTS") == 0)
		return take_hosts(word, a, HOSTS_ALL);
	if (strcmp(pattern, "TYPES") == 0)
		return take_types(word, a);
	if (strcmp(pattern, "BLOCK") == 0)
		return take_block(*word, a);
	if (strcmp(pattern, "NUMBER") == 0)
		return sscanf(*word, "%u", &a->number) == 1;
	if (strcmp(pattern, "NAME") != 0)
		return same_word(pattern, *word);
	if (a->nnames == 2 || strlen(*word) >= sizeof(a->name[0]))
		return 0;
	memcpy(a->name[a->nnames++], *word, strlen(*word) + 1);
	return 1;
}

static unsigned split(char *text, char **word)
{
	unsigned n = 0;
	char *save;

	for (char *w = strtok_r(text, " ", &save); w && n < PLAY_WORDS - 1;
	     w = strtok_r(NULL, " ", &save))
		word[n++] = w;
	word[n] = NULL;
	return n;
}

bool script_match(const char *pattern, const char *line, struct play_args *a)
{
	char ptext[160], ltext[160], *pword[PLAY_WORDS], *lword[PLAY_WORDS];
	unsigned p = 0, l = 0, n;

	if ((size_t)snprintf(ptext, sizeof(ptext), "%s", pattern) >= sizeof(ptext) ||
	    (size_t)snprintf(ltext, sizeof(ltext), "%s", line) >= sizeof(ltext))
		return false;
	split(ptext, pword);
	split(ltext, lword);
	*a = (struct play_args){.count = 1};
	for (; pword[p] && lword[l]; p++, l += n) {
		n = match_word(pword[p], &lword[l], a);
		if (!n)
			return false;
	}
	return !pword[p] && !lword[l];
}
