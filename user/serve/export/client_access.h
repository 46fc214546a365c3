/* SPDX-License-Identifier: BSD-2-Clause */
/* Which NBD clients may connect: TLS, addresses, group and mode of the socket; from the settings.
 */
#ifndef XBD_CLIENT_ACCESS_H
#define XBD_CLIENT_ACCESS_H

#include "sys/config/config.h"
#include "sys/config/nets.h"
#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/socket.h"

struct client_access {
	const struct conf_export *conf;
	struct nets allowed; /* n = 0: all */
	struct nbd_credentials *credentials;
	bool tls_required; /* over TCP */
	struct unix_access socket;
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
