/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/status.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"

const char *const status_phases[] = {[CO_OPENING] = "opening",
				     [CO_RESOLVING] = "resolving",
				     [CO_ACCEPTING] = "accepting",
				     [CO_SERVING] = "serving",
				     [CO_SUSPENDED] = "suspended",
				     [CO_DEAD] = "dead",
				     NULL};
const char *const status_states[] = {[CO_REPLICA_NONE] = "none",
				     [CO_REPLICA_UNKNOWN] = "unknown",
				     [CO_REPLICA_DOWN] = "down",
				     [CO_REPLICA_FULL] = "full",
				     [CO_REPLICA_LEARNER] = "learner",
				     [CO_REPLICA_LAGGING] = "lagging",
				     [CO_REPLICA_SYNCED] = "synced",
				     [CO_REPLICA_LEFT] = "left",
				     NULL};
#define X(name, word, text) word,
const char *const status_silences[] = {CO_SILENCES(X) NULL};
#undef X

struct allocation {
	struct allocation *next;
	long long data[];
};

struct decoder {
	struct allocation *arrays;
	bool failed;
};

/* *n becomes the number of elements allocated. */
static void *allocate(struct decoder *d, const json_t *array, size_t size, size_t *n)
{
	size_t wanted = json_array_size(array);
	struct allocation *a = wanted ? calloc(1, sizeof(*a) + wanted * size) : NULL;

	d->failed |= wanted && !a;
	*n = a ? wanted : 0;
	if (!a)
		return NULL;
	a->next = d->arrays;
	d->arrays = a;
	return a->data;
}

static const char *text_of(const json_t *j)
{
	return json_is_string(j) ? json_string_value(j) : "";
}

static unsigned find_word(const char *const *words, const json_t *j, unsigned unknown)
{
	for (unsigned i = 0; words[i]; i++)
		if (!strcmp(words[i], text_of(j)))
			return i;
	return unknown;
}

static enum finding_code find_code(const json_t *j)
{
	unsigned code = FINDING_COUNT - 1;

	while (code && strcmp(finding_table[code].code, text_of(j)))
		code--;
	return code;
}

/* No figure exceeds the bytes of the largest volume, so arithmetic on them cannot overflow. */
static long long limit_number(long long n)
{
	const long long max = 1ll << 52;

	if (n < -max)
		return -max;
	return n > max ? max : n;
}

/* A word of a newer version is never taken for a good state. */
#define read_text(d, j)	    text_of(j)
#define read_number(d, j)   limit_number(json_integer_value(j))
#define read_optional(d, j) (json_is_integer(j) ? read_number(d, j) : -1)
#define read_flag(d, j)	    json_is_true(j)
#define read_phase(d, j)    find_word(status_phases, j, CO_OPENING)
#define read_state(d, j)    find_word(status_states, j, CO_REPLICA_UNKNOWN)
#define read_silence(d, j)  find_word(status_silences, j, CO_SILENCE_NONE)
#define read_code(d, j)	    find_code(j)

#define READ(type, key)	      s.key = read_##type(d, json_object_get(j, #key));
#define READ_ARRAY(type, key) READ_ARRAY_AS(type, key, #key)
#define READ_ARRAY_AS(type, member, key)                                                           \
	s.member.at = allocate(d, json_object_get(j, key), sizeof(type##_field), &s.member.n);     \
	for (size_t i = 0; i < s.member.n; i++)                                                    \
		s.member.at[i] = read_##type(d, json_array_get(json_object_get(j, key), i));
#define O(type, FIELDS)                                                                            \
	static type##_field read_##type(struct decoder *d, json_t *j)                              \
	{                                                                                          \
		type##_field s = {.json = j};                                                      \
                                                                                                   \
		FIELDS(READ, READ_ARRAY)                                                           \
		return s;                                                                          \
	}
STATUS_OBJECTS(O)

struct daemon_status *status_decode(json_t *j)
{
	struct daemon_status s = {.json = j}, *out = j ? malloc(sizeof(*out)) : NULL;
	struct decoder *d = &(struct decoder){0};

	if (!out) {
		json_decref(j);
		return NULL;
	}
	DAEMON_FIELDS(READ, READ_ARRAY)
	READ_ARRAY_AS(text, sockets, "listen")
	s.arrays = d->arrays;
	*out = s;
	if (!d->failed)
		return out;
	status_free(out);
	return NULL;
}

void status_free(struct daemon_status *s)
{
	if (!s)
		return;
	for (struct allocation *a = s->arrays, *next; a; a = next) {
		next = a->next;
		free(a);
	}
	json_decref(s->json);
	free(s);
}

/* The socket of a killed process accepts for a moment longer, until its io_uring is torn down. */
bool report_has_exited(const struct report *r)
{
	return !r->status &&
	       (r->err == -ECONNREFUSED || r->err == -ECONNRESET || r->err == -ENOENT);
}

const struct report *reports_find(const struct reports *l, const char *kind, const char *name)
{
	FOR_EACH (r, *l)
		if (!strcmp(r->kind, kind) && !strcmp(r->name, name))
			return r;
	return NULL;
}

void reports_free(struct reports *l)
{
	FOR_EACH (r, *l) {
		status_free(r->status);
		json_decref(r->reply);
	}
	free(l->at);
	free(l->absent.at);
	*l = (struct reports){0};
}

const struct replica_status *status_replica(const struct daemon_status *s, size_t index,
					    unsigned slot)
{
	static const struct replica_status none = {.state = CO_REPLICA_NONE, .node = ""};

	if (s && index < s->shards.n)
		FOR_EACH (r, s->shards.at[index].replicas)
			if (r->slot == slot)
				return r;
	return &none;
}

bool status_serves_clients(const struct daemon_status *s)
{
	return s->serving && !s->mirror_asking && !s->mirror_diverged;
}

enum co_shard_phase status_phase(const struct daemon_status *s)
{
	static const unsigned rank[] = {[CO_SERVING] = 0, [CO_ACCEPTING] = 1, [CO_RESOLVING] = 2,
					[CO_OPENING] = 3, [CO_SUSPENDED] = 4, [CO_DEAD] = 5};
	enum co_shard_phase worst = s->dead ? CO_DEAD : CO_SERVING;

	if (s->snapshot.json && !s->serving)
		return CO_SUSPENDED;
	FOR_EACH (shard, s->shards)
		if (rank[shard->phase] > rank[worst])
			worst = shard->phase;
	return worst == CO_SERVING && !s->serving ? CO_OPENING : worst;
}

static struct node_tally *find_tally(struct node_tallies *l, const char *node)
{
	FOR_EACH (t, *l)
		if (!strcmp(t->node, node))
			return t;
	if (l->n == CO_NODES_MAX)
		return NULL;
	l->at[l->n] = (struct node_tally){.node = node};
	return &l->at[l->n++];
}

long long status_lost_snapshots(const struct daemon_status *s)
{
	long long most = 0;

	FOR_EACH (shard, s->shards)
		most = shard->lost_cuts > most ? shard->lost_cuts : most;
	return most;
}

void status_tally(const struct daemon_status *s, struct node_tallies *out)
{
	out->n = 0;
	FOR_EACH (shard, s->shards) {
		/* Until then the export does not know which replicas are behind. */
		bool open = shard->phase == CO_SERVING || shard->phase == CO_SUSPENDED;

		FOR_EACH (r, shard->replicas) {
			struct node_tally *t = find_tally(out, r->node);

			if (!t)
				continue;
			t->in[r->state]++;
			t->behind += open && (r->state == CO_REPLICA_LAGGING ||
					      r->state == CO_REPLICA_LEARNER);
			t->lack_history += open && r->state == CO_REPLICA_LAGGING &&
					   r->lacks_history && !r->lag_regions;
			t->full |= r->full || r->state == CO_REPLICA_FULL;
			t->reserved |= r->reserved;
			t->no_space |= r->no_space;
			t->copy_paused |= r->copy_paused;
			t->lag_regions += r->lag_regions;
			t->rtt_us = r->rtt_us;
			t->disk_hung |= r->disk_hung;
			t->disk_failed |= r->disk_failed;
			t->disk_us = r->witness ? 0 : r->disk_us;
			t->path_us = r->witness ? 0 : r->path_us;
			if (r->silence) {
				t->silence = r->silence;
				t->idle_ms = r->idle_ms;
			}
		}
	}
}

bool status_is_device_detached(const struct daemon_status *s)
{
	return s->device_stale || s->nbd_detached || !strcmp(s->ublk, "detached") ||
	       !strcmp(s->ublk, "aborted");
}

json_t *status_write_text(const char *text)
{
	char *copy = text ? strdup(text) : NULL;
	json_t *o = copy ? json_string(text_sanitize(copy)) : NULL;

	free(copy);
	return o;
}
