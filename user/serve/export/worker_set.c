/* SPDX-License-Identifier: BSD-2-Clause */
/* Checks the requests for volumes, and adds them to a worker or removes them. */
#include <errno.h>
#include <string.h>

#include "serve/export/private.h"
#include "serve/export/worker_private.h"

static bool names_one_socket(const char *path)
{
	return *path && path[strlen(path) - 1] != '/';
}

int worker_check_settings(const struct xbd_conf *conf, char why[WORKER_WHY_MAX])
{
	const struct conf_export *c = &conf->export;
	bool is_unix = names_one_socket(c->unix_socket);

	if (*c->tcp)
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"--tcp (export.tcp) is the port of one volume: export that volume "
				"by itself");
	if (is_unix || names_one_socket(c->vhost_user))
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"%s names one socket: for several volumes, give a directory that "
				"ends in a slash, such as %s/",
				is_unix ? "--unix (export.unix)"
					: "--vhost-user (export.vhost_user)",
				conf->run_dir);
	return 0;
}

int worker_check_name(const char *name, char why[WORKER_WHY_MAX])
{
	char volume[XBD_NAME_MAX + 1], snapshot[XBD_NAME_MAX + 1];
	struct cluster cl = {0};
	int err;

	if (!strchr(name, '@'))
		return text_name(name, "volume name", why, WORKER_WHY_MAX);
	err = view_plan_parse(&cl, name, volume, snapshot);
	return err < 0 ? text_why(why, WORKER_WHY_MAX, err, "%s", cl.why) : 0;
}

int worker_check_request(const struct worker_request *r, char why[WORKER_WHY_MAX])
{
	const char *first = r->stands_by ? "standby" : r->takes_over ? "take-over" : "lost";

	if (r->stands_by && (r->takes_over || r->declares_lost))
		return text_why(why, WORKER_WHY_MAX, -EINVAL, "give --standby or --%s, not both",
				r->takes_over ? "take-over" : "lost");
	if (r->waits && r->takes_over)
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"give --wait or --take-over, not both");
	if (strchr(r->name, '@') && (r->stands_by || r->takes_over || r->declares_lost))
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"--%s does not apply to a snapshot, which has no owner", first);
	return 0;
}

struct worker_volume *worker_find(const struct worker *w, const char *name)
{
	FOR_WORKER_VOLUMES (v, w)
		if (!strcmp(v->name, name))
			return v;
	return NULL;
}

static struct worker_volume *find_failed(const struct worker *w)
{
	FOR_WORKER_VOLUMES (v, w)
		if (v->phase == PHASE_FAILED)
			return v;
	return NULL;
}

int worker_add(struct worker *w, const struct worker_request *r, char why[WORKER_WHY_MAX])
{
	struct worker_volume *v = worker_find(w, r->name);
	int err = worker_check_request(r, why);

	XBD_ASSERT(w->cfg.is_for_many ? !r->hooks && !r->declares_lost : r->hooks && !w->nvolumes);
	if (err)
		return err;
	if (w->daemon.stopping)
		return text_why(why, WORKER_WHY_MAX, -ESHUTDOWN, "worker %s is stopping", w->name);
	if (v && v->phase != PHASE_FAILED)
		return text_why(why, WORKER_WHY_MAX, -XBD_EEXISTS, "worker %s %s volume %s",
				w->name, v->is_stopping ? "is still stopping" : "already has",
				v->name);
	if (w->nactive == WORKER_VOLUMES_MAX)
		return text_why(why, WORKER_WHY_MAX, -ENOSPC,
				"worker %s has %u volumes, which is the limit: start another one",
				w->name, WORKER_VOLUMES_MAX);
	if (v || w->nvolumes == WORKER_VOLUMES_MAX)
		worker_volume_free(v ?: find_failed(w));
	if (!worker_volume_add(w, r, NULL))
		return text_why(why, WORKER_WHY_MAX, -ENOMEM, "out of memory");
	return 0;
}

int worker_remove(struct worker *w, const char *name, char why[WORKER_WHY_MAX])
{
	struct worker_volume *v = worker_find(w, name);

	if (!v)
		return text_why(why, WORKER_WHY_MAX, -XBD_ENOTFOUND, "worker %s has no volume %s",
				w->name, name);
	if (v->export && export_needs_process(v->export))
		return text_why(why, WORKER_WHY_MAX, -EBUSY,
				"volume %s is mapped through ublk: run \"xbd unmap %s\" first",
				name, name);
	if (v->phase == PHASE_FAILED) {
		w->linger_until = 0;
		worker_volume_free(v);
	} else {
		v->is_removed = true;
		worker_volume_stop(v);
	}
	return 0;
}
