/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/page.h"

#include <unistd.h>

#include "base/minmax.h"
#include "sys/io/clock.h"
#include "observe/metrics/page_query.h"
#include "sys/io/thread.h"

#define CPU_SHARE    25u /* a document takes at most one part in so many of a CPU */
#define JSON_TYPE    "application/json"
#define DOCUMENTS    5u
#define LOAD	     1u
#define STATUS	     0u	  /* its row, like LOAD */
#define UNWATCHED_MS 5000 /* between samples of the load without a browser */
#define POLL_MS	     250  /* for the end of a sample */

static const struct document_row {
	const char *path;
	unsigned every_ms;
	const char *words[3]; /* of the command that prints it; none = page_query_load() */
} rows[DOCUMENTS] = {
	[STATUS] = {"/status.json", 5000, {"status"}},
	[LOAD] = {"/load.json", 2000, {NULL}},
	{"/events.json", 10000, {"events", "--last=40"}},
	{"/volumes.json", 30000, {"volume", "list"}},
	{"/df.json", 30000, {"df"}},
};

struct document {
	struct page *page;
	struct http_body *body; /* of the last query that succeeded */
	int64_t body_ms;
	json_t *error; /* of the last query */
	int64_t every_ms, next_ms;

	struct thread_job job;
	struct page_result result; /* the thread's, like the two times */
	int64_t began_ms, ended_ms;
};

struct page {
	const char *const *options;
	struct page_load load;
	struct page_history history;
	struct document document[DOCUMENTS];
};

int64_t page_next_query_ms(unsigned every_ms, int64_t began_ms, int64_t ended_ms, int64_t cpu_ms)
{
	return (int64_t)max_u64((uint64_t)began_ms +
					max_u64(every_ms, (uint64_t)cpu_ms * CPU_SHARE),
				(uint64_t)ended_ms + every_ms / 2);
}

static const struct document_row *row_of(const struct document *d)
{
	return &rows[d - d->page->document];
}

static void run_query(void *arg)
{
	struct document *d = arg;

	if (row_of(d)->words[0])
		d->result = page_query_command(row_of(d)->words, d->page->options);
	else
		d->result = page_query_load(&d->page->load);
	d->result.cpu_ms += (int64_t)(clock_read_ns(CLOCK_THREAD_CPUTIME_ID) / NS_MS);
	d->ended_ms = clock_now_ms();
}

static void take_result(struct document *d)
{
	d->next_ms =
		page_next_query_ms(row_of(d)->every_ms, d->began_ms, d->ended_ms, d->result.cpu_ms);
	d->every_ms = d->next_ms - d->began_ms;
	json_decref(d->error);
	d->error = d->result.error;
	if (!d->result.body)
		return;
	http_body_release(d->body);
	d->body = d->result.body;
	d->body_ms = d->ended_ms;
	if (row_of(d) == &rows[LOAD])
		page_history_add(&d->page->history, d->body, d->body_ms);
}

static void join_query(struct document *d, int timeout_ms)
{
	if (thread_job_wait(&d->job, timeout_ms))
		take_result(d);
}

static void refresh(struct document *d)
{
	join_query(d, 0);
	if (d->job.is_running || clock_now_ms() < d->next_ms)
		return;
	d->began_ms = clock_now_ms();
	if (!thread_job_start(&d->job, run_query, d))
		return;
	json_decref(d->error);
	d->error = json_string("no thread can be started");
}

void page_refresh_status(struct page *p)
{
	refresh(&p->document[STATUS]);
}

struct status_copy page_get_status(struct page *p, unsigned wait_ms)
{
	struct document *d = &p->document[STATUS];
	int64_t left_ms = d->began_ms + wait_ms - clock_now_ms();
	struct status_copy copy = {0};

	join_query(d, left_ms > 0 ? (int)left_ms : 0);
	copy.error = json_string_value(d->error);
	copy.age_ms = clock_now_ms() - d->body_ms;
	if (d->body && !copy.error) {
		copy.status = json_loadb(d->body->text, d->body->len, 0, NULL);
		copy.error = copy.status ? NULL : "its status cannot be decoded";
	}
	return copy;
}

int64_t page_tick(struct page *p)
{
	struct document *d = &p->document[LOAD];
	int64_t due_ms;

	join_query(d, 0);
	due_ms = (int64_t)max_u64((uint64_t)d->next_ms, (uint64_t)d->began_ms + UNWATCHED_MS);
	if (clock_now_ms() >= due_ms)
		refresh(d);
	return d->job.is_running || clock_now_ms() >= due_ms ? clock_now_ms() + POLL_MS : due_ms;
}

/* stamp: differs for each copy; 0 = there is none yet. */
static struct http_body *describe_state(struct page *p)
{
	char host[XBD_NAME_MAX + 1] = "";
	json_t *documents = json_object(), *meanings = json_object();

	for (struct document *d = p->document; d < p->document + DOCUMENTS; d++) {
		refresh(d);
		json_object_set_new(documents, row_of(d)->path + 1,
				    json_pack("{s:I, s:I, s:I, s:O?}", "stamp",
					      (json_int_t)d->body_ms, "age_ms",
					      (json_int_t)(clock_now_ms() - d->body_ms), "every_ms",
					      (json_int_t)d->every_ms, "error", d->error));
	}
	for (unsigned h = 0; h < HEALTH_END; h++)
		json_object_set_new(meanings, health_words[h], json_string(health_meanings[h]));
	(void)gethostname(host, sizeof(host) - 1);
	return page_dump(json_pack("{s:o?, s:o, s:o}", "host", json_string(host), "meanings",
				   meanings, "documents", documents));
}

static const struct page_file *find_file(const char *path)
{
	for (const struct page_file *f = page_files; f->path; f++)
		if (!strcmp(f->path, path))
			return f;
	return NULL;
}

/* DOCUMENTS = there is none. */
static unsigned find_document(const char *path)
{
	unsigned i = 0;

	while (i < DOCUMENTS && strcmp(rows[i].path, path))
		i++;
	return i;
}

bool page_has(const char *path)
{
	return find_file(path) || find_document(path) < DOCUMENTS || !strcmp(path, "/state.json") ||
	       !strcmp(path, "/history.json");
}

struct http_answer page_answer(struct page *p, const char *path)
{
	const struct page_file *f = find_file(path);
	unsigned i = find_document(path);
	struct http_answer answer;
	struct http_body *state;

	if (f)
		return (struct http_answer){200, f->type, f->text, strlen(f->text)};
	if (i < DOCUMENTS)
		return p->document[i].body ? http_share(p->document[i].body, JSON_TYPE)
					   : http_refuse(503);
	state = strcmp(path, "/history.json") ? describe_state(p)
					      : page_history_dump(&p->history, clock_now_ms());
	answer = state ? http_share(state, JSON_TYPE) : http_refuse(500);
	http_body_release(state);
	return answer;
}

struct page *page_open(const struct xbd_conf *conf, const char *const *options)
{
	struct page *p = calloc(1, sizeof(*p));

	if (!p)
		return NULL;
	p->options = options;
	page_load_open(&p->load, conf);
	for (unsigned i = 0; i < DOCUMENTS; i++)
		p->document[i] = (struct document){.page = p, .every_ms = rows[i].every_ms};
	return p;
}

void page_close(struct page *p)
{
	if (!p)
		return;
	for (struct document *d = p->document; d < p->document + DOCUMENTS; d++) {
		join_query(d, THREAD_JOB_FOREVER);
		http_body_release(d->body);
		json_decref(d->error);
	}
	page_history_free(&p->history);
	page_load_close(&p->load);
	free(p);
}
