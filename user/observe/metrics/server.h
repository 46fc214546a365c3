/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Serves the metrics by HTTP. In a turn it takes what clients have sent, asks the daemons once for
 * all clients that want to know, and sends. So a turn takes about METRICS_ASK_MS at most, however
 * many clients there are and whatever the daemons do; clients that are slow have a time limit, and
 * make room for new ones (base/crowd.h). Requests for the status page (page.h) never wait.
 */
#ifndef XBD_METRICS_SERVER_H
#define XBD_METRICS_SERVER_H

#include <stddef.h>

#define METRICS_CLIENTS_MAX 32u

struct metrics_server;
struct xbd_conf;

/* listen: "ADDR[:PORT]". 0 or negative errno, and why says what is wrong. */
int metrics_server_open(struct metrics_server **out, const char *listen,
			const struct xbd_conf *conf, const char *config, char *why,
			size_t why_size);
/*
 * Also serves the status page; options: see page_open(). If the server does not listen on loopback
 * yet, it does now, on the same port. Writes the page's URL to `text`; or, after an error, which
 * leaves the metrics served, the reason.
 */
int metrics_server_add_page(struct metrics_server *s, const char *const *options, char *text,
			    size_t size);
/* One turn; waits until there is something to do. */
void metrics_server_turn(struct metrics_server *s);
void metrics_server_close(struct metrics_server *s);

#endif
