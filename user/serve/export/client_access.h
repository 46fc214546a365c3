/* SPDX-License-Identifier: BSD-2-Clause */
/* Which NBD clients may connect: TLS, addresses, group and mode of the socket; from the settings.
 */
#ifndef XBD_CLIENT_ACCESS_H
#define XBD_CLIENT_ACCESS_H

#include "sys/config/config.h"
#include "sys/config/nets.h"
#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/socket.h"

#define CLIENT_ACCESS_WHY 512

struct frontend_args;
struct loop_call;

struct client_access {
	const struct conf_export *conf;
	struct nets allowed; /* n = 0: all */
	struct nbd_credentials *credentials;
	bool tls_required; /* over TCP */
	struct unix_access socket;
	struct loop_call *call; /* of client_access_prepare */
};

struct access_request {
	char unix_path[CONF_PATH_MAX + XBD_NAME_MAX + 8]; /* "" = none */
	struct sockaddr_storage tcp;			  /* ss_family 0 = none */
	bool is_only_unix;
};

/*
 * Read and check what the settings name; tcp, unix_path: where the server will listen, or NULL. 0
 * or negative errno, and one line that names the setting or file, the cause and the remedy.
 */
int client_access_plan(struct client_access *c, const struct conf_export *conf,
		       const struct sockaddr_storage *tcp, const char *unix_path, char *why,
		       size_t why_size);
/* Only group and mode of a Unix socket. */
int client_access_plan_unix(struct client_access *c, const struct conf_export *conf,
			    const char *path, char *why, size_t why_size);
/* Either of them without blocking; *c starts zeroed. Repeated like `create` of frontend.h. */
int client_access_prepare(struct client_access *c, const struct frontend_args *args,
			  const struct access_request *r, char why[CLIENT_ACCESS_WHY]);
void client_access_free(struct client_access *c);

/* May this address connect over TCP? */
bool client_access_allows(const struct client_access *c, const struct sockaddr *addr);
/* "TLS required, by certificate; clients from 10.0.0.0/24" */
void client_access_tcp_text(const struct client_access *c, char *buf, size_t size);
/* Days until the server's own certificate ends; -1 = there is none. */
int client_access_days_left(const struct client_access *c);
/* "mode 0660, group disk" */
void client_access_unix_text(const struct client_access *c, char *buf, size_t size);

#endif
