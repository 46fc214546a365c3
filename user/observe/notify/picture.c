/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs "xbd status" as a child, so that a hang has a limit, and selects its findings. */
#include "base/json_items.h"
#include "base/json_text.h"
#include "control/commit/events.h"
#include "control/query/daemons.h"
#include "engine/health/relay.h"
#include "observe/notify/notify.h"
#include "observe/survey/survey.h"

#define STATUS_TIMEOUT_S 60u
#define WORDS_MAX	 16u
#define LOCAL_MAX	 6u /* findings, which must fit the text of a lock */
#define LOCAL_TIMEOUT_MS 2000u

static enum health get_level(const json_t *finding)
{
	return health_parse(get_text(finding, "level"));
}

/* A host may well run only a manager. */
static bool counts(const json_t *finding)
{
	return get_level(finding) && strcmp(get_text(finding, "code"), FINDING_CODE(NO_DAEMONS));
}

static bool is_of_down_host(const json_t *finding)
{
	return *get_text(finding, "caused_by_host") ||
	       !strcmp(get_text(finding, "code"), FINDING_CODE(HOST_DOWN));
}

enum rank { RANK_QUORUM, RANK_CAUSE, RANK_EFFECT, RANK_END };

/* The first finding is the subject of a mail. One failed node would understate a lost quorum. */
static enum rank rank_finding(const json_t *status, const json_t *finding)
{
	if (!strcmp(get_text(finding, "code"), FINDING_CODE(ETCD_NO_QUORUM)))
		return RANK_QUORUM;
	return notify_is_cause(status, finding) ? RANK_CAUSE : RANK_EFFECT;
}

static json_t *sort_findings(const json_t *status, const json_t *all)
{
	json_t *sorted = json_array(), *f;
	size_t i;

	FOR_ITEMS (first, all) /* the survey has put these in order */
		if (is_of_down_host(first) && counts(first))
			json_array_append(sorted, (json_t *)first);
	for (enum rank rank = 0; rank < RANK_END; rank++)
		for (enum health level = HEALTH_DOWN; level > HEALTH_GOOD; level--)
			json_array_foreach(all, i, f)
			{
				if (get_level(f) == level && counts(f) && !is_of_down_host(f) &&
				    rank_finding(status, f) == rank)
					json_array_append(sorted, f);
			}
	return sorted;
}

json_t *picture_find_local(const struct notify_setup *s, json_t **failed)
{
	struct cluster cl = {.conf = &s->conf};
	struct survey survey = {.cl = &cl, .is_local = true};
	char host[XBD_NAME_MAX + 1];
	const char *cmd = "status";
	json_t *list;

	survey_check_run_dir(&survey, daemons_query_all(&survey.daemons, s->conf.run_dir, NULL,
							&cmd, 1, LOCAL_TIMEOUT_MS));
	survey_all(&survey, NULL, s->config);
	list = relay_encode(&survey.findings, LOCAL_MAX, failed);
	FOR_ITEMS (f, list)
		json_object_update_new((json_t *)f,
				       json_pack("{s:s, s:o}", "host",
						 event_name_host(&s->conf, host), "run_dir",
						 status_write_text(s->conf.run_dir)));
	survey_free(&survey);
	cluster_close(&cl);
	return list;
}

static json_t *describe_failure(const struct notify_setup *s, const struct program *p, int err)
{
	char host[XBD_NAME_MAX + 1], text[400], reason[500];
	struct findings l = {0};
	json_t *list;

	snprintf(reason, sizeof(reason), "\"xbd status\" %s",
		 deliver_explain(p, err, text, sizeof(text)));
	findings_about(&l, "host", event_name_host(&s->conf, host), HEALTH_GOOD);
	FINDINGS_ADD(&l, METADATA_UNAVAILABLE, .reason = reason);
	list = findings_json(&l);
	findings_free(&l);
	return list;
}

void picture_take(struct picture *p, const struct notify_setup *s)
{
	const char *words[WORDS_MAX] = {"xbd", "--json", "status"};
	/* This file matches the process even after an upgrade has replaced it. */
	struct program status = {.words = words,
				 .path = "/proc/self/exe",
				 .out = PROGRAM_CAPTURE,
				 .errors = PROGRAM_CAPTURE};
	json_auto_t *all = NULL;
	size_t i;
	int err;

	for (i = 0; s->options[i] && i + 4 < WORDS_MAX; i++)
		words[3 + i] = s->options[i];
	err = deliver_run(s, &status, STATUS_TIMEOUT_S, true);
	*p = (struct picture){.cpu_ms = status.cpu_ms};
	if (!err && !status.status && status.output.len)
		p->status = json_loads(status.output.text, 0, NULL);
	all = p->status ? json_incref(json_object_get(p->status, "warnings"))
			: describe_failure(s, &status, err);
	p->findings = sort_findings(p->status, all);
	p->view = notify_view_make(p->status, p->findings);
	program_free(&status);
}

void picture_free(struct picture *p)
{
	json_decref(p->status);
	json_decref(p->findings);
}
