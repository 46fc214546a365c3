/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One connection to the portal, until its client has proved who it is, or while it reads the
 * discovery log. Sans-I/O: the caller moves the bytes of `queue`, and publications.h says whom to
 * admit. No volume is opened for a peer that has proved nothing.
 */
#ifndef XBD_SERVICE_VISIT_H
#define XBD_SERVICE_VISIT_H

#include "serve/frontend/admission.h"
#include "serve/frontend/nvme/name.h"
#include "serve/service/publications.h"

#define VISIT_TLS_RECORD 0x16 /* the first byte of a ClientHello */

enum visit_step {
	VISIT_WAITS,	 /* also with a `refusal`, until the client closes the connection */
	VISIT_DISCOVERS, /* the client is known */
	VISIT_REPLACES,	 /* it is admitted once the record names its machine: visit_await_machine */
	VISIT_ADMITTED,	 /* after its output, the connection goes to the worker of `volume` */
	VISIT_ENDED,	 /* after its output, it is closed */
};

/* Starts zeroed, except for the first group. */
struct visit {
	struct sockaddr_storage peer, local;
	uint32_t number; /* grows with each connection */
	uint8_t challenge[NVME_SECRET_BYTES];

	struct admission admission; /* has the name of a refused client, too */
	char volume[XBD_NAME_MAX + 1];
	struct nvme_name name; /* NBD has only the UUID, and the recorded machine */
	const char *refusal;   /* its cause; NULL = it was not refused */
	bool is_mistake;       /* ... and that is a fault in its set-up */
	bool is_challenged;
	bool is_final; /* ... or it can never be admitted */
	char replacement_refusal[200];

	uint16_t controller; /* the ID for an admin queue */
	struct nvme_greeting greeting;
	struct nvme_discovery discovery;
	struct nvme_port *ports;
	struct nvme_queue queue;
};

/* NVMe/TCP without TLS: after input has arrived in the queue. */
enum visit_step visit_run_nvme(struct visit *v, const json_t *publications);
/* TLS: the first `len` bytes of the stream are in queue.in, and stay in the socket. */
enum visit_step visit_check_hello(struct visit *v, const json_t *publications, bool is_nbd,
				  size_t len);
/* After VISIT_REPLACES, in place of both. is_late: it is refused unless it can be admitted now. */
enum visit_step visit_await_machine(struct visit *v, const json_t *publications, bool is_late);
void visit_free(struct visit *v);

#endif
