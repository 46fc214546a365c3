/* SPDX-License-Identifier: BSD-2-Clause */
/* The part of a survey that finds what follows from the failure of a host. */
#include "base/json_text.h"
#include "observe/survey/survey.h"

/* Its cause is that nodes of its volume do not respond. */
static bool lacks_nodes(const struct finding *f)
{
	switch (f->code) {
	case FINDING_VOLUME_OPENING:
	case FINDING_VOLUME_UNDECIDED:
	case FINDING_VOLUME_NO_QUORUM:
	case FINDING_VOLUME_UNREACHABLE:
	case FINDING_VOLUME_NO_REPLICA:
	case FINDING_REQUESTS_BLOCKED:
	case FINDING_SHARD_UNREACHABLE:
	case FINDING_PARENT_UNREACHABLE:
	case FINDING_PARENT_MISSING:
	case FINDING_BASE_DEGRADED:
	case FINDING_BASE_UNAVAILABLE:
		return true;
	default:
		return false;
	}
}

static bool uses_node(const struct cluster_view *w, const char *volume, const char *node)
{
	for (size_t i = 0; i < w->nvolumes; i++)
		if (!strcmp(w->volumes[i].name, volume))
			return node_count_shards(node, &w->volumes[i], 1);
	return false;
}

/* Requests do not wait for a node that is down while the others are a majority. */
static bool follows_from_node(const struct survey *s, const struct cluster_view *w,
			      const struct finding *f, const char *node)
{
	if (!strcmp(strcmp(f->kind, "node") ? f->node : f->name, node))
		return true;
	if (f->code == FINDING_REQUESTS_BLOCKED &&
	    !findings_find(&s->findings, FINDING_VOLUME_NO_QUORUM, f->kind, f->name))
		return false;
	return lacks_nodes(f) && uses_node(w, f->name, node);
}

/* A member keeps its name when its host is renamed. */
static bool follows_from_member(const struct survey *s, const struct finding *f,
				const struct cluster_host *h)
{
	const uint64_t id = strtoull(get_text(h->record, "etcd"), NULL, 16);

	FOR_EACH (m, s->etcd)
		if (m->id == id && !etcd_member_works(m))
			return f->code == FINDING_ETCD_NO_SPARE
				       ? !m->learner
				       : *m->name && !strcmp(f->host, m->name);
	return false;
}

static void blame_host(struct survey *s, const struct cluster_view *w, const struct cluster_host *h)
{
	FOR_EACH (f, s->findings)
		if (!strcmp(f->kind, "cluster") && follows_from_member(s, f, h))
			snprintf(f->host, sizeof(f->host), "%s", h->name);
	for (size_t i = 0; i < s->nodes.n; i++) {
		if (hosts_find_node(&s->roster, &s->nodes.node[i]) != h)
			continue;
		FOR_EACH (f, s->findings)
			if (follows_from_node(s, w, f, s->nodes.node[i].name))
				snprintf(f->host, sizeof(f->host), "%s", h->name);
	}
}

void survey_blame_hosts(struct survey *s, const struct cluster_view *w)
{
	for (size_t i = 0; i < s->hosts.n; i++)
		if (host_state(&s->hosts.at[i]) == HOST_DOWN)
			blame_host(s, w, &s->roster.at[i]);
	findings_group_by_host(&s->findings);
}
