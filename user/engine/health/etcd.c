/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/etcd.h"

#include <inttypes.h>
#include <stdio.h>

const char *etcd_member_name(const struct etcd_member *m)
{
	return *m->name ? m->name : m->peer_url;
}

bool etcd_member_works(const struct etcd_member *m)
{
	return m->responds ? m->has_leader : m->connected;
}

const char *etcd_member_state(const struct etcd_member *m)
{
	if (!m->responds)
		return !m->started ? "unstarted" : m->connected ? "unreachable" : "down";
	if (!m->has_leader)
		return "no-leader";
	return m->learner ? "learner" : m->leader ? "leader" : "follower";
}

struct etcd_quorum etcd_count_quorum(const struct etcd_members *all)
{
	struct etcd_quorum q = {0};

	FOR_EACH (m, *all) {
		q.voters += !m->learner;
		q.responding += !m->learner && m->responds;
		q.working += !m->learner && etcd_member_works(m);
	}
	q.holds = q.working > q.voters / 2;
	q.spare = q.holds ? q.working - q.voters / 2 - 1 : 0;
	return q;
}

bool etcd_can_spare(const struct etcd_members *all, uint32_t going, uint32_t away)
{
	unsigned left = 0;
	bool loses_voter = false;

	for (size_t i = 0; i < all->n; i++) {
		const struct etcd_member *m = &all->at[i];

		if (m->learner)
			continue;
		loses_voter |= going >> i & 1;
		left += !((going | away) >> i & 1) && etcd_member_works(m);
	}
	return !loses_voter || left > etcd_count_quorum(all).voters / 2;
}

static void diagnose_member(struct findings *l, struct findings *notes, const struct etcd_member *m,
			    bool has_quorum)
{
	const struct finding_args args = {.other = *m->name ? m->name : "(unnamed)",
					  .host = m->name,
					  .address = *m->client_url ? m->client_url : m->peer_url,
					  .reason = m->responds ? "it is cut off from the leader"
								: m->why};

	if (m->responds && !has_quorum) /* the others are the cause */
		return;
	if (!etcd_member_works(m))
		findings_add(l, m->learner ? FINDING_ETCD_LEARNER_STUCK : FINDING_ETCD_MEMBER_DOWN,
			     &args);
	else if (m->learner)
		findings_add(notes, FINDING_ETCD_LEARNER, &args);
	else if (!m->responds)
		findings_add(notes, FINDING_ETCD_MEMBER_UNREACHABLE, &args);
}

void diagnose_etcd(struct findings *l, struct findings *notes, const struct etcd_members *all)
{
	struct etcd_quorum q = etcd_count_quorum(all);

	findings_about(l, "cluster", "metadata", HEALTH_GOOD);
	findings_about(notes, "cluster", "metadata", HEALTH_GOOD);
	if (all->n && !q.holds)
		FINDINGS_ADD(l, ETCD_NO_QUORUM, .n = NUMBER(q.responding), .m = NUMBER(q.voters));
	FOR_EACH (m, *all)
		diagnose_member(l, notes, m, q.holds);
	FOR_EACH (m, *all)
		if (m->denies_status) {
			FINDINGS_ADD(notes, ETCD_NOT_CHECKED, .other = "leader and database size",
				     .reason = "the permission for its status is denied");
			break;
		}
	if (q.holds && !q.spare && q.voters > 1) /* a single member is a choice */
		FINDINGS_ADD(l, ETCD_NO_SPARE, .n = NUMBER(q.working), .m = NUMBER(q.voters));
}

/* NULL omits the key. */
static json_t *if_known(const struct etcd_member *m, uint64_t n)
{
	return m->responds && !m->denies_status ? json_integer((json_int_t)n) : NULL;
}

json_t *etcd_members_json(const struct etcd_members *all)
{
	struct etcd_quorum q = etcd_count_quorum(all);
	json_t *list = all->n ? json_array() : NULL;

	FOR_EACH (m, *all)
		json_array_append_new(
			list,
			json_pack("{s:o, s:s, s:s, s:s, s:s, s:b, s:b, s:b, s:o*, s:o*, s:o*}",
				  "id", json_sprintf("%" PRIx64, m->id), "name", m->name,
				  "peer_url", m->peer_url, "client_url", m->client_url, "state",
				  etcd_member_state(m), "learner", m->learner, "responds",
				  m->responds, "works", etcd_member_works(m), "raft_index",
				  if_known(m, m->raft_index), "db_size", if_known(m, m->db_size),
				  "db_in_use", if_known(m, m->db_in_use)));
	return list ? json_pack("{s:b, s:i, s:i, s:o}", "quorum", q.holds, "voters", (int)q.voters,
				"spare", (int)q.spare, "members", list)
		    : NULL;
}
