/* SPDX-License-Identifier: BSD-2-Clause */
/* Which clients may connect, by the settings: TLS, addresses, group and mode of the sockets. */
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
	bool tls_required;	/* over TCP */
	struct loop_call *call; /* of client_access_prepare */
};

/*
 * Read and check what the settings name; tcp: where the server will listen, or NULL. 0 or a
 * negative errno, and one line that names the setting or file, the cause and the remedy.
 */
int client_access_plan(struct client_access *c, const struct conf_export *conf,
		       const struct sockaddr_storage *tcp, char *why, size_t why_size);
/* The same for group and mode of a Unix socket; path: NULL = there is none. */
int client_access_plan_unix(struct unix_access *socket, const struct conf_export *conf,
			    const char *path, char *why, size_t why_size);
/* client_access_plan without blocking; *c starts zeroed. Repeated like `create` of frontend.h. */
int client_access_prepare(struct client_access *c, const struct frontend_args *args,
			  const struct sockaddr_storage *tcp, char why[CLIENT_ACCESS_WHY]);
void client_access_free(struct client_access *c);

/* May this address connect over TCP? */
bool client_access_allows(const struct client_access *c, const struct sockaddr *addr);
/* "TLS required, by certificate; clients from 10.0.0.0/24" */
void client_access_tcp_text(const struct client_access *c, char *buf, size_t size);
/* Days until the server's own certificate ends; -1 = there is none. */
int client_access_days_left(const struct client_access *c);
/* "mode 0660, group disk" */
void client_access_unix_text(const struct conf_export *conf, char *buf, size_t size);

#endif
