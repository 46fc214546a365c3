/* SPDX-License-Identifier: BSD-2-Clause */
/* Findings about this host, among them the checks that have failed. */
#include <unistd.h>

#include "observe/survey/survey.h"

struct findings *survey_about_host(struct survey *s)
{
	(void)gethostname(s->host, sizeof(s->host) - 1);
	findings_about(&s->findings, "host", s->host, HEALTH_GOOD);
	return &s->findings;
}

/* Keeps the subject of the list, and reports a cause only once. */
static void add_failure(struct survey *s, const char *what, const char *why)
{
	const struct findings before = s->findings;
	const struct finding new = finding_make(
		FINDING_CHECK_FAILED, &(struct finding_args){.other = what, .reason = why});

	FOR_EACH (f, s->findings)
		if (!strcmp(f->cause, new.cause))
			return;
	FINDINGS_ADD(survey_about_host(s), CHECK_FAILED, .other = what, .reason = why);
	findings_about(&s->findings, before.kind, before.name, before.impact);
}

int survey_check(struct survey *s, int err, const char *what)
{
	if (err)
		add_failure(s, what, *s->cl->why ? s->cl->why : xbd_strerror(err));
	return err;
}

void survey_check_run_dir(struct survey *s, int err)
{
	if (err)
		add_failure(s, s->cl->conf->run_dir, xbd_strerror(err));
}
