/* SPDX-License-Identifier: BSD-2-Clause */
/* Plans the access of clients in a thread: a group may come from LDAP, and TLS files from NFS. */
#include <stdlib.h>
#include <string.h>

#include "serve/export/client_access.h"
#include "serve/export/frontend.h"

struct access_call {
	struct loop_call call;
	struct conf_export conf;
	struct access_request request;
	struct client_access result;
	int err;
	char why[CLIENT_ACCESS_WHY];
};

static int plan_access(struct client_access *c, const struct conf_export *conf,
		       const struct access_request *r, char *why)
{
	if (r->is_only_unix)
		return client_access_plan_unix(c, conf, r->unix_path, why, CLIENT_ACCESS_WHY);
	return client_access_plan(c, conf, r->tcp.ss_family ? &r->tcp : NULL,
				  r->unix_path[0] ? r->unix_path : NULL, why, CLIENT_ACCESS_WHY);
}

static void run_call(struct loop_call *call)
{
	struct access_call *a = container_of(call, struct access_call, call);

	a->err = plan_access(&a->result, &a->conf, &a->request, a->why);
}

static void free_call(struct loop_call *call)
{
	struct access_call *a = container_of(call, struct access_call, call);

	client_access_free(&a->result);
	free(a);
}

static int start_call(struct client_access *c, const struct frontend_args *args,
		      const struct access_request *r)
{
	struct access_call *a = malloc(sizeof(*a));

	if (!a)
		return -ENOMEM;
	*a = (struct access_call){{run_call, free_call, args->task}, args->conf->export, *r};
	c->call = &a->call;
	return loop_call_start(args->calls, c->call) ?: -EINPROGRESS;
}

static bool may_block(const struct conf_export *conf, const struct access_request *r)
{
	return conf->unix_group[0] ||
	       (!r->is_only_unix && (conf->tls_certificates[0] || conf->tls_psk[0]));
}

int client_access_prepare(struct client_access *c, const struct frontend_args *args,
			  const struct access_request *r, char why[CLIENT_ACCESS_WHY])
{
	const struct conf_export *conf = &args->conf->export;
	struct access_call *a;
	int err;

	if (c->conf)
		return 0;
	if (!may_block(conf, r))
		return plan_access(c, conf, r, why);
	if (!c->call)
		return start_call(c, args, r);
	if (!loop_call_take(c->call))
		return -EINPROGRESS;
	a = container_of(c->call, struct access_call, call);
	err = a->err;
	memcpy(why, a->why, sizeof(a->why));
	*c = a->result;
	c->conf = conf;
	a->result.credentials = NULL;
	loop_call_free(&a->call);
	return err;
}
