/* SPDX-License-Identifier: BSD-2-Clause */
/* Plans the access of clients in a thread, because TLS files may come from NFS. */
#include <stdlib.h>
#include <string.h>

#include "serve/export/client_access.h"
#include "serve/export/frontend.h"

struct access_call {
	struct loop_call call;
	struct conf_export conf;
	struct sockaddr_storage tcp; /* ss_family 0 = none */
	struct client_access result;
	int err;
	char why[CLIENT_ACCESS_WHY];
};

static void run_call(struct loop_call *call)
{
	struct access_call *a = container_of(call, struct access_call, call);

	a->err = client_access_plan(&a->result, &a->conf, a->tcp.ss_family ? &a->tcp : NULL, a->why,
				    sizeof(a->why));
}

static void free_call(struct loop_call *call)
{
	struct access_call *a = container_of(call, struct access_call, call);

	client_access_free(&a->result);
	free(a);
}

static int start_call(struct client_access *c, const struct frontend_args *args,
		      const struct sockaddr_storage *tcp)
{
	struct access_call *a = malloc(sizeof(*a));

	if (!a)
		return -ENOMEM;
	*a = (struct access_call){{run_call, free_call, args->task}, args->conf->export};
	if (tcp)
		a->tcp = *tcp;
	c->call = &a->call;
	return loop_call_start(args->calls, c->call) ?: -EINPROGRESS;
}

int client_access_prepare(struct client_access *c, const struct frontend_args *args,
			  const struct sockaddr_storage *tcp, char why[CLIENT_ACCESS_WHY])
{
	const struct conf_export *conf = &args->conf->export;
	struct access_call *a;
	int err;

	if (c->conf)
		return 0;
	if (!conf->tls_certificates[0] && !conf->tls_psk[0])
		return client_access_plan(c, conf, tcp, why, CLIENT_ACCESS_WHY);
	if (!c->call)
		return start_call(c, args, tcp);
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
