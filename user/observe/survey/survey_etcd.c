/* SPDX-License-Identifier: BSD-2-Clause */
/* The part of a survey that is about etcd's members. A thread waits for them beside the nodes. */
#include "observe/survey/survey.h"

#define MEMBERS_MS 600u
#define RETRY_MS   3000u

static void list_members(void *arg)
{
	struct survey *s = arg;

	(void)meta_list_members(s->server, MEMBERS_MS, &s->etcd);
}

void survey_begin_etcd(struct survey *s)
{
	const struct xbd_conf *conf = s->cl->conf;

	if (s->server)
		return;
	s->server = meta_open_server(
		conf->meta, &(struct meta_options){.etcd = &conf->etcd, .run_dir = conf->run_dir});
	if (s->server)
		(void)thread_job_start(&s->lister, list_members, s); /* survey_etcd() retries */
}

void survey_await_etcd(struct survey *s)
{
	(void)thread_job_wait(&s->lister, THREAD_JOB_FOREVER);
}

/* An operator's own etcd may not let its clients list the members, which is no fault. */
static void retry_members(struct survey *s, struct meta *m)
{
	int err = meta_list_members(m, RETRY_MS, &s->etcd);

	if (!err)
		return;
	findings_about(&s->notes, "cluster", "metadata", HEALTH_GOOD);
	if (s->roster.n)
		survey_check(s, cluster_fail(s->cl, err, "%s", meta_why(m)), "etcd's members");
	else
		FINDINGS_ADD(&s->notes, ETCD_NOT_CHECKED, .other = "members",
			     .reason = meta_why(m));
}

void survey_etcd(struct survey *s, bool is_served)
{
	struct meta *m = s->cl->meta && meta_is_remote(s->cl->meta) ? s->cl->meta : s->server;

	survey_await_etcd(s);
	if (!s->server)
		return;
	/* The survey has waited for an election or for a timeout meanwhile, or followed a move. */
	if (is_served != etcd_count_quorum(&s->etcd).holds ||
	    strcmp(meta_location(m), meta_location(s->server)))
		(void)meta_list_members(m, MEMBERS_MS, &s->etcd);
	if (is_served && !s->etcd.n)
		retry_members(s, m);
	diagnose_etcd(&s->findings, &s->notes, &s->etcd);
}
