/* SPDX-License-Identifier: BSD-2-Clause */
/* export */
#include <stdlib.h>

#include "cmd/cli.h"
#include "control/commit/commit.h"
#include "control/query/service.h"
#include "ops/clients/publish.h"
#include "ops/pin.h"
#include "ops/volume/lost_parents.h"
#include "serve/service/service.h"
#include "sys/io/process.h"

#define EXIT_DELETED 6 /* the unit does not restart after it */

/* The export of a single volume. */
struct start {
	struct cli *c;
	const char *lost; /* nodes whose disks are gone for good */
	struct volume_plan *plan;
	bool was_pinned, is_gone; /* in the host's service; its volume has been deleted since */
};

static int declare_lost(void *ctx)
{
	const struct start *s = ctx;
	struct cluster *cl = &s->c->cluster;
	int err = commit_generation(cl, &s->plan->v, s->plan->shards[0].rec.gen);

	cluster_close(cl);
	return err ? log_failed(err, "--lost", cl->why) : 0;
}

static void print_refusal(void *ctx, int err, const char *why)
{
	struct start *s = ctx;

	s->is_gone = s->was_pinned && err == -XBD_ENOTFOUND;
	if (s->is_gone)
		log_info("the volume was deleted or renamed");
	else
		cli_error(s->c, err, "%s", why);
}

static int prepare_plan(void *ctx, struct volume_plan *p)
{
	struct start *s = ctx;
	struct cluster *cl = &s->c->cluster;
	int err = 0;

	s->plan = p;
	if (!p->v.encrypted && cmd_opt(&s->c->line, "volume-key-command"))
		err = cluster_fail(cl, -EINVAL, "--volume-key-command: volume %s is not encrypted",
				   p->v.name);
	else if (s->lost)
		err = cluster_open(cl, false) ?: lost_adapt_plan(cl, p, s->lost);
	cluster_close(cl);
	return cli_result(s->c, err);
}

static struct pin read_pin(const struct cli *c)
{
	return (struct pin){.waits = cmd_opt(&c->line, "wait"),
			    .stands_by = cmd_opt(&c->line, "standby"),
			    .takes_over = cmd_opt(&c->line, "take-over"),
			    .read_only = cmd_opt(&c->line, "read-only"),
			    .export_name = cmd_opt(&c->line, "name")};
}

int cli_check_exports(struct cli *c)
{
	const struct pin pin = read_pin(c);
	char why[WORKER_WHY_MAX];

	for (unsigned i = 0; i < c->line.nargs; i++) {
		if (service_check_pin(c->line.arg[i], &pin, why))
			return cli_usage(c, "%s", why);
		for (unsigned k = 0; k < i; k++)
			if (!strcmp(c->line.arg[k], c->line.arg[i]))
				return cli_usage(c, "volume %s is named twice", c->line.arg[i]);
	}
	return 0;
}

/* The host's service makes a standby of each volume, and ignores what names one socket or port. */
static bool fits_service(const struct cli *c)
{
	const struct conf_export *e = &c->conf.export;

	for (const struct cmd_value *v = c->line.value; v < c->line.value + c->line.nvalues; v++)
		if (!strstr(" wait standby quiet config run-dir ", FORMAT(" %s ", v->opt->name)))
			return false;
	return !strchr(c->line.arg[0], '@') && !*e->tcp &&
	       !service_names_one_socket(e->unix_socket) &&
	       !service_names_one_socket(e->vhost_user);
}

static int export_volume(struct cli *c, struct service_own_config *cfg)
{
	struct start s = {c, cmd_opt(&c->line, "lost")};
	const char *name = c->line.arg[0];
	char label[XBD_NAME_MAX + 1], why[WORKER_WHY_MAX];
	struct pin *pin = &cfg->pin;
	int err;

	if (worker_check_name(name, why))
		return cli_error(c, -EINVAL, "%s", why);
	if (s.lost && pin->stands_by)
		return cli_usage(c, "give --standby or --lost, not both");
	if (s.lost && strchr(name, '@'))
		return cli_usage(c, "--lost does not apply to a snapshot, which has no owner");
	if (s.lost && (err = lost_prepare(&c->cluster, name, s.lost, pin->waits)))
		return err < 0 ? cli_result(c, err) : CMD_OK;
	view_plan_label(name, label);
	log_open(LOG_EXPORT, label, cfg->quiet);
	if (*c->conf.export.tcp && !pin->read_only && !strchr(name, '@'))
		volume_prepare_tcp(&c->cluster, name);
	pin->takes_over |= s.lost != NULL;
	s.was_pinned = (pin->waits || pin->stands_by) && fits_service(c) &&
		       pin_keep(&c->cluster, name, pin->stands_by);
	if (process_is_stopping())
		return CMD_OK;
	/* The unit of a deleted volume must not block the boot: it fails and retries. */
	pin->needs_record = s.was_pinned || getenv("NOTIFY_SOCKET");
	pin->ctx = &s;
	pin->refuse = print_refusal;
	pin->prepare = prepare_plan;
	pin->before_opening = s.lost ? declare_lost : NULL;
	err = service_run_own(cfg);
	pin->ctx = NULL;
	if (err == -EIDRM || s.is_gone)
		return getenv("NOTIFY_SOCKET") ? EXIT_DELETED : CMD_OK;
	return err && err != -EMEDIUMTYPE ? CMD_FAILED : CMD_OK;
}

static int check_many(struct cli *c)
{
	static const char *const for_one[] = {"name", "lost"};
	static const char *const for_each[] = {"wait", "standby", "take-over", "read-only"};
	const struct conf_export *e = &c->conf.export;

	for (size_t i = 0; i < sizeof(for_one) / sizeof(for_one[0]); i++)
		if (cmd_opt(&c->line, for_one[i]))
			return cli_usage(c, "--%s is for one volume: export that volume by itself",
					 for_one[i]);
	for (size_t i = 0; i < sizeof(for_each) / sizeof(for_each[0]); i++)
		if (!c->line.nargs && cmd_opt(&c->line, for_each[i]))
			return cli_usage(c, "--%s needs a volume: give it to \"xbd worker add\"",
					 for_each[i]);
	if (c->line.nargs > WORKER_VOLUMES_MAX)
		return cli_usage(c, "a worker serves at most %u volumes", WORKER_VOLUMES_MAX);
	if (*e->tcp)
		return cli_usage(c, "--tcp (export.tcp) is the port of one volume: export that "
				    "volume by itself");
	if (!service_names_one_socket(e->unix_socket) && !service_names_one_socket(e->vhost_user))
		return 0;
	return cli_usage(
		c,
		"%s names one socket: for several volumes, give a directory that ends in a "
		"slash, such as %s/",
		service_names_one_socket(e->unix_socket) ? "--unix (export.unix)"
							 : "--vhost-user (export.vhost_user)",
		c->conf.run_dir);
}

int cmd_export(struct cli *c)
{
	struct service_own_config cfg = {.conf = &c->conf,
					 .volumes = c->line.arg,
					 .nvolumes = c->line.nargs,
					 .pin = read_pin(c),
					 .name = cmd_opt(&c->line, "worker"),
					 .quiet = cmd_opt(&c->line, "quiet")};
	int err;

	if (!c->line.nargs && !cfg.name)
		return cli_usage(c, "VOLUME is missing");
	cfg.is_for_many = cfg.name || cfg.nvolumes > 1;
	err = cli_check_exports(c) ?: cfg.is_for_many ? check_many(c) : 0;
	if (err || !cfg.is_for_many)
		return err ?: export_volume(c, &cfg);
	log_open(LOG_WORKER, cfg.name ?: "", cfg.quiet);
	return service_run_own(&cfg) ? CMD_FAILED : CMD_OK;
}
