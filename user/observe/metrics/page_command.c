/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs a command for the page. Its memory, and a hang or crash, stay out of the metrics server. */
#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "observe/metrics/page_query.h"
#include "sys/io/process.h"

#define TIMEOUT_S 60
#define WORDS_MAX (PAGE_OPTIONS_MAX + 6)

static void append_words(const char **all, const char *const *more)
{
	unsigned n = 0;

	while (all[n])
		n++;
	for (; *more; more++) {
		XBD_ASSERT(n + 1 < WORDS_MAX);
		all[n++] = *more;
	}
}

/* The last line of a command that has failed is {"error": {"message"}}. */
static json_t *read_error(const struct program *p)
{
	const struct program_output *errors = &p->error_output;
	const char *line = errors->len ? memrchr(errors->text, '\n', errors->len - 1) : NULL;
	json_t *o = line ? json_loads(line, 0, NULL) : NULL;
	json_t *message = json_incref(json_object_get(json_object_get(o, "error"), "message"));

	json_decref(o);
	if (message)
		return message;
	return p->signal ? json_sprintf("it was killed by signal %d", p->signal)
			 : json_sprintf("it exited with status %d", p->status);
}

struct page_result page_query_command(const char *const *words, const char *const *options)
{
	const char *all[WORDS_MAX] = {"xbd", "--json"};
	/* This file matches the page even after an upgrade has replaced it. */
	struct program p = {.words = all,
			    .path = "/proc/self/exe",
			    .out = PROGRAM_CAPTURE,
			    .errors = PROGRAM_CAPTURE};
	struct page_result r = {0};
	int err;

	append_words(all, words);
	append_words(all, options);
	err = program_run(&p, TIMEOUT_S * 1000);
	r.cpu_ms = p.cpu_ms;
	if (!err && p.status <= 0 && !p.signal && p.output.len) {
		r.body = http_body_adopt(p.output.text, p.output.len);
		p.output.text = NULL;
	}
	if (err == -ETIMEDOUT)
		r.error = json_sprintf("it did not finish within %d s", TIMEOUT_S);
	else if (err)
		r.error = json_sprintf("it cannot be started: %s", strerror(-err));
	else if (!r.body)
		r.error = read_error(&p);
	program_free(&p);
	return r;
}
