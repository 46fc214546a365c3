/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/service/visit.h"

#include "base/guard.h"
#include "sys/config/nets.h"

#define RECORD_HEADER_BYTES  5u
#define CONTROLLERS_PER_HOST 0x1000u
#define CONTROLLER_RESERVED  0x11u /* IDs from 0xfff0 on are, and Linux takes 0 for none */

_Static_assert(META_STANDBYS_MAX *CONTROLLERS_PER_HOST <= UINT16_MAX + 1, "IDs are disjoint");
_Static_assert(META_SECRET_BYTES == NVME_SECRET_BYTES, "one secret");
_Static_assert(META_SECRET_BYTES == NBD_TLS_KEY_BYTES, "as long as its keys");
_Static_assert(NVME_BUFFER_BYTES >= NBD_TLS_IN_BYTES && NVME_BUFFER_BYTES >= NBD_TLS_OUT_BYTES,
	       "TLS can borrow the queue's buffers");

/* The first cause stays. Returns false. */
static bool refuse(struct visit *v, const char *cause)
{
	v->refusal = v->refusal ?: cause;
	return false;
}

static void refuse_mistake(struct visit *v, const char *cause)
{
	v->is_mistake = true;
	refuse(v, cause);
}

static void identify_client(struct visit *v, const struct meta_client *c)
{
	struct nets allowed;

	snprintf(v->admission.client, sizeof(v->admission.client), "%s", c->name);
	v->admission.since = c->since;
	if (*c->addresses &&
	    GUARD(CLIENT_ADDRESS, nets_parse(c->addresses, &allowed, NULL, 0) ||
					  !nets_have(&allowed, (const struct sockaddr *)&v->peer)))
		refuse_mistake(v, "its address is not allowed");
}

static bool is_granted(const json_t *volume, const struct meta_client *c)
{
	return volume && !GUARD(CLIENT_GRANTED, meta_grant_find_client(volume, c->name) < 0);
}

/* N7 and N8. A newer generation or machine may only be unknown to this host yet. */
static bool is_current(struct visit *v, const json_t *volume, const struct meta_client *c)
{
	uint64_t generation = meta_grant_generation(volume, c->name);

	if (GUARD(CLIENT_GENERATION, v->name.generation != generation)) {
		v->is_final = v->name.generation < generation;
		return refuse(v, "its connection is of another grant");
	}
	if (!GUARD(CLIENT_MACHINE,
		   strcmp(v->name.machine, c->machine) &&
			   meta_machine_number(v->name.machine) <= meta_machine_number(c->machine)))
		return true;
	v->is_final = true;
	refuse_mistake(v, "another machine with its NQN has replaced it");
	return false;
}

static bool admit_to_volume(struct visit *v, const json_t *volume, const struct meta_client *c)
{
	int rank = publications_rank(volume);

	if (!is_current(v, volume, c))
		return false;
	if (rank < 0)
		return refuse(v, "this host is no standby of the volume");
	snprintf(v->volume, sizeof(v->volume), "%s", publication_of(volume).name);
	v->admission.since = publications_since(volume, c, v->name.machine);
	v->admission.is_shared = publication_of(volume).is_shared;
	v->controller = (uint16_t)((unsigned)rank * CONTROLLERS_PER_HOST + 1 +
				   v->number % (CONTROLLERS_PER_HOST - CONTROLLER_RESERVED));
	return true;
}

/* A grant whose volume has no record may only seem gone, as during a rebuild of the metadata. */
static bool is_surely_gone(const json_t *p, const char *uuid, const char *client)
{
	const json_t *grant = meta_clients_find(publications_record(p), "grants", "volume", uuid);

	return !GUARD(REFUSAL_IS_CURRENT, !parcel_flag(p, "current")) &&
	       meta_grant_find_client(grant, client) < 0;
}

static void judge_connect(struct visit *v, const json_t *p)
{
	struct nvme_greeting *g = &v->greeting;
	const json_t *volume = nvme_name_parse(g->subsystem, &v->name)
				       ? publications_find_uuid(p, v->name.uuid)
				       : NULL;
	bool discovers = !strcmp(g->subsystem, NVME_DISCOVERY_NQN) && !v->queue.id;
	struct meta_client c;
	bool is_known = publications_find_client(p, "nqn", g->host, &c);

	if (is_known)
		identify_client(v, &c);
	if (!is_known || (!discovers && !is_granted(volume, &c))) {
		v->is_final = !v->refusal && is_surely_gone(p, v->name.uuid, c.name);
		refuse(v, is_known ? "the volume is not published to it"
				   : "its NQN is that of no client");
	} else if (!discovers && GUARD(CLIENT_USES_TLS, c.uses_tls)) {
		refuse_mistake(v, "it must use TLS");
	} else if (!v->refusal && (discovers || admit_to_volume(v, volume, &c))) {
		v->is_challenged = true;
		nvme_greeting_admit(g, &v->queue, v->controller ?: 1,
				    c.has_secret ? c.secret : NULL, v->challenge);
	}
	if (v->refusal)
		nvme_greeting_refuse(g, &v->queue, v->refusal,
				     v->is_final ? NVME_INVALID_HOST : NVME_HOST_NOT_ALLOWED);
}

/* NULL = the machine may still replace the recorded one. */
static const char *explain_replacement(const struct visit *v, const json_t *p,
				       const struct meta_client *c, bool is_late)
{
	const char *why = get_text(json_object_get(p, "refused"), v->name.machine);

	if (meta_machine_number(c->machine) >= meta_machine_number(v->name.machine))
		return "another machine with its NQN has replaced it";
	if (*why)
		return why;
	return is_late ? "it has booted, and the metadata is needed to record that" : NULL;
}

enum visit_step visit_await_machine(struct visit *v, const json_t *publications, bool is_late)
{
	const json_t *volume = publications_find_uuid(publications, v->name.uuid);
	const char *why = "its access was revoked";
	struct meta_client c;

	if (publications_find_client(publications, "name", v->admission.client, &c) &&
	    is_granted(volume, &c) &&
	    publications_since(volume, &c, v->name.machine) == v->admission.since) {
		if (!GUARD(MACHINE_IS_RECORDED, strcmp(c.machine, v->name.machine)))
			return VISIT_ADMITTED;
		why = explain_replacement(v, publications, &c, is_late);
		v->is_mistake = why;
	}
	if (!why)
		return VISIT_REPLACES;
	snprintf(v->replacement_refusal, sizeof(v->replacement_refusal), "%s", why);
	v->refusal = v->greeting.refusal = v->replacement_refusal;
	v->greeting.state = NVME_REFUSED;
	return v->admission.uses_tls ? VISIT_ENDED : VISIT_WAITS;
}

static void run_discovery(struct visit *v, const json_t *p)
{
	struct meta_client c;
	size_t n;

	if (!publications_find_client(p, "name", v->admission.client, &c) ||
	    c.since != v->admission.since) {
		nvme_queue_fail(&v->queue, "its access was revoked");
		return;
	}
	if (!v->ports) {
		v->ports = publications_list_ports(p, &c, &v->local, &n);
		nvme_discovery_start(&v->discovery, &v->greeting, v->ports, n);
	}
	(void)nvme_admin_run(&v->discovery.admin, &v->queue);
}

enum visit_step visit_run_nvme(struct visit *v, const json_t *publications)
{
	struct nvme_greeting *g = &v->greeting;
	struct nvme_queue *q = &v->queue;

	nvme_greeting_run(g, q);
	if (g->state == NVME_AWAITS_VERDICT && !q->fault) {
		judge_connect(v, publications);
		nvme_greeting_run(g, q);
	}
	v->is_mistake |= v->is_challenged && g->refusal;
	refuse(v, g->refusal ?: q->fault);
	if (q->fault || g->state != NVME_GREETED)
		return q->fault ? VISIT_ENDED : VISIT_WAITS;
	if (!*v->volume)
		run_discovery(v, publications);
	else if (q->in_head != q->in_tail) /* the worker would not get them */
		nvme_queue_fail(q, "it has sent commands before it was admitted");
	refuse(v, q->fault);
	if (q->fault)
		return VISIT_ENDED;
	return *v->volume ? visit_await_machine(v, publications, false) : VISIT_DISCOVERS;
}

struct key_search {
	struct visit *visit;
	const json_t *publications;
	bool is_nbd;
};

/* NBD cannot name a generation, but its key depends on that. */
static const json_t *name_nbd_volume(struct visit *v, const json_t *p, const struct meta_client *c,
				     const char *name)
{
	const json_t *volume = publications_find_volume(p, name);

	snprintf(v->name.uuid, sizeof(v->name.uuid), "%s", publication_of(volume).uuid);
	snprintf(v->name.machine, sizeof(v->name.machine), "%s", c->machine);
	v->name.generation = meta_grant_generation(volume, c->name);
	return volume;
}

/* "CLIENT+VOLUME" for NBD, and "NVMe1R01 HOST SUBSYSTEM DIGEST" for NVMe. */
static const uint8_t *find_key(void *ctx, const char *identity)
{
	const struct key_search *s = ctx;
	const json_t *p = s->publications, *volume;
	char client[NVME_NQN_BYTES], target[NVME_NQN_BYTES];
	struct visit *v = s->visit;
	struct meta_client c;

	if (v->admission.uses_tls || v->refusal) /* only the first identity counts */
		return NULL;
	if (sscanf(identity, s->is_nbd ? "%223[^+]+%223s" : "NVMe1R01 %223s %223s", client,
		   target) != 2 ||
	    !publications_find_client(p, s->is_nbd ? "name" : "nqn", client, &c) ||
	    !(s->is_nbd ? c.uses_nbd : c.uses_tls)) {
		refuse(v, "its TLS identity is that of no client");
		return NULL;
	}
	volume = s->is_nbd			     ? name_nbd_volume(v, p, &c, target)
		 : nvme_name_parse(target, &v->name) ? publications_find_uuid(p, v->name.uuid)
						     : NULL;
	identify_client(v, &c);
	if (!is_granted(volume, &c))
		refuse(v, "the volume is not published to it");
	if (v->refusal || !admit_to_volume(v, volume, &c))
		return NULL;
	snprintf(v->greeting.host, sizeof(v->greeting.host), "%s", c.nqn);
	snprintf(v->greeting.subsystem, sizeof(v->greeting.subsystem), "%s", target);
	v->greeting.controller = v->controller;
	v->admission.uses_tls = meta_client_derive_key(&c, s->is_nbd ? NULL : v->name.uuid,
						       v->name.generation, v->admission.key);
	return v->admission.uses_tls ? v->admission.key : NULL;
}

enum visit_step visit_check_hello(struct visit *v, const json_t *publications, bool is_nbd,
				  size_t len)
{
	struct nbd_tls tls = {.in = v->queue.in, .out = v->queue.out};
	struct key_search search = {v, publications, is_nbd};
	uint32_t record_len = RECORD_HEADER_BYTES + (uint32_t)(tls.in[3] << 8 | tls.in[4]);

	if (len && tls.in[0] != VISIT_TLS_RECORD) {
		refuse(v, "it does not speak TLS");
		return VISIT_ENDED;
	}
	if (len < RECORD_HEADER_BYTES || len < record_len)
		return VISIT_WAITS;
	if (nbd_tls_check_hello(&tls, record_len, &(struct nbd_key_finder){find_key, &search}))
		return visit_await_machine(v, publications, false);
	if (v->admission.uses_tls)
		refuse_mistake(v, "its TLS key is wrong");
	refuse(v, "it offers no pre-shared key for TLS 1.3");
	return VISIT_ENDED;
}

void visit_free(struct visit *v)
{
	free(v->ports);
	v->ports = NULL;
}
