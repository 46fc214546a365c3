/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/setup/setup.h"

#include <limits.h>
#include <stdarg.h>
#include <unistd.h>

#include "control/query/daemons.h"
#include "ops/host/nics.h"

void setup_tell(const struct setup *u, const char *fmt, ...)
{
	char line[PATH_MAX + CLUSTER_WHY_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	u->tell(u->ctx, line);
}

int machine_read(const struct setup *u, struct machine *m)
{
	XBD_ASSERT(!m->host);
	(void)daemons_query(&m->daemons, u->conf->run_dir, NULL, "status");
	m->host = calloc(1, sizeof(*m->host));
	if (!m->host)
		return cluster_fail_memory(u->cl);
	if (host_read(m->host, u->conf, u->config, &m->daemons, u->cl->why, sizeof(u->cl->why)))
		return -EIO;
	return 0;
}

void machine_free(struct machine *m)
{
	if (m->host)
		host_free(m->host);
	free(m->host);
	reports_free(&m->daemons);
	*m = (struct machine){0};
}

/* At boot, cards_only is no request: it leaves a paused port alone. */
int machine_apply(const struct setup *u, struct apply *a)
{
	struct nics n = {.conf = u->conf,
			 .config = u->config,
			 .tell = a->tell,
			 .ctx = a->ctx,
			 .dry_run = a->dry_run};

	if (apply_plan(a))
		return cluster_fail(u->cl, -EIO, "%s", a->why);
	/* Without the rights, the daemons attach XDP or report why they cannot. */
	if (!geteuid() && nics_attach(&n, !a->cards_only))
		return cluster_fail(u->cl, -EIO, "%s", n.why);
	return 0;
}

void machine_note_restarts(const struct setup *u, const struct machine *m, const struct apply *a)
{
	const struct server_plan *p = &m->host->plan;

	for (size_t i = 0; i < p->seats; i++) {
		const struct report *r = reports_find(&m->daemons, "node", p->seat[i].name);

		if (a->changed[i] && r && r->status)
			cluster_note(u->cl,
				     "%s is running with outdated settings: restart its xbdd",
				     p->seat[i].name);
	}
}

bool setup_find_xbdd(char *buf, size_t size)
{
	char self[4096];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	char *slash;

	self[n > 0 ? n : 0] = 0;
	slash = strrchr(self, '/');
	if (slash) {
		snprintf(buf, size, "%.*s/xbdd", (int)(slash - self), self);
		if (!access(buf, X_OK))
			return true;
	}
	snprintf(buf, size, "xbdd");
	return false;
}

int setup_check_xbdd(struct cluster *cl)
{
	char path[PATH_MAX];

	if (setup_find_xbdd(path, sizeof(path)))
		return 0;
	return cluster_fail(cl, -EIO,
			    "the storage daemon is missing: install the package xbd-node");
}
