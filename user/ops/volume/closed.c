/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/closed.h"

#include "base/guard.h"
#include "base/json_text.h"
#include "control/query/daemons.h"
#include "control/query/hosts.h"
#include "control/query/service.h"
#include "sys/io/process_name.h"

static int refuse_served(struct cluster *cl, const struct meta_volume *v, const json_t *status)
{
	int pid = (int)daemon_number(status, "client_pid");
	char process[64] = "";

	if (pid)
		process_describe(pid, process, sizeof(process));
	return cluster_fail(cl, -XBD_EINUSE,
			    "volume %s is in use on this host%s%s: stop its clients first", v->name,
			    pid ? " by " : "", process);
}

static int check_not_exported(struct cluster *cl, const struct meta_volume *v)
{
	json_auto_t *status = NULL;
	int err = daemon_call(cl, "export", v->name, "status", &status);

	if (err == -ETIMEDOUT) /* its leases have run out, but it may continue at any time */
		return cluster_fail(
			cl, -XBD_EINUSE,
			"the export of volume %s on this host is stopped or hung: end it first",
			v->name);
	if (!err && service_owns_worker(get_text(status, "worker")) &&
	    !daemon_true(status, "steady"))
		return refuse_served(cl, v, status);
	return err ? 0
		   : cluster_fail(cl, -XBD_EINUSE,
				  "volume %s is exported on this host: stop the export first",
				  v->name);
}

int volume_query_replicas(struct op *op, struct copies *c)
{
	return op_query(op) ?: copies_ask(c, op->cl, &op->nodes, &op->v);
}

/* While an owner changes its epoch, it has promises but no lease. */
bool volume_seems_open(const struct copies *c)
{
	for (const struct copy *r = c->of[0]; r < c->of[0] + XBD_SLOTS; r++)
		if (r->held && r->promised > 1 && !r->closed && !r->unheard &&
		    r->quiet_ms < REOPEN_MS)
			return true;
	return copies_are_owned(c);
}

static int refuse_open(struct op *op, const struct copies *c)
{
	AUTO(cluster_hosts) roster = {0};
	const struct cluster_host *host =
		cluster_hosts_load(op->cl, &roster) ? NULL : hosts_find_address(&roster, c->owner);

	return cluster_fail(op->cl, -EBUSY,
			    "volume %s is in use: its nodes report that a host has it open; stop "
			    "its clients or its export%s%s first",
			    op->v.name, *c->owner ? " on " : "", host ? host->name : c->owner);
}

int volume_query_closed(struct op *op, struct copies *c)
{
	int err = GUARD(NOT_EXPORTED_HERE, check_not_exported(op->cl, &op->v));

	err = err ?: volume_query_replicas(op, c);
	if (err || !GUARD(NOT_OPEN, volume_seems_open(c)))
		return err;
	return refuse_open(op, c);
}

int volume_check_closed(struct op *op, struct copies *c)
{
	int err = GUARD(DELETE_BOOK_LOCK, op_lock(op, CLAIM_BOOK));

	err = err ?: owner_evict_unused(&op->owner, &op->v);
	return err ?: volume_query_closed(op, c);
}

int volume_check_no_clients(struct op *op)
{
	struct daemon_status *s;
	AUTO(copies) c = {0};
	int err = owner_find(&op->owner, &op->v, &s);

	if (!err && s && (s->clients || *s->program)) {
		if (!op->owner.remote)
			(void)refuse_served(op->cl, &op->v, s->json);
		else if (!copies_ask(&c, op->cl, &op->nodes, &op->v))
			(void)refuse_open(op, &c);
		err = -EBUSY;
	}
	status_free(s);
	return err;
}
