/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The start of a queue: Connect, and DH-HMAC-CHAP with SHA-256. The secret is random, so it needs
 * no Diffie-Hellman group. Sans-I/O.
 *
 * A refused connection stays open, and each command gets an error. Linux ignores a close while it
 * connects, and would wait a minute for each reply.
 */
#ifndef XBD_NVME_GREETING_H
#define XBD_NVME_GREETING_H

#include "serve/frontend/nvme/queue.h"

#define NVME_SECRET_BYTES 32u

enum nvme_greeting_state {
	NVME_AWAITS_CONNECT,
	NVME_AWAITS_VERDICT, /* the caller admits or refuses it */
	NVME_AWAITS_NEGOTIATE,
	NVME_OWES_CHALLENGE,
	NVME_AWAITS_PROOF,
	NVME_OWES_SUCCESS,
	NVME_GREETED,
	NVME_REFUSED,
};

/* Starts zeroed. */
struct nvme_greeting {
	enum nvme_greeting_state state;
	const char *refusal; /* its cause */
	char host[NVME_NQN_BYTES], subsystem[NVME_NQN_BYTES];
	uint16_t controller;
	uint32_t keep_alive_ms;

	/* private */
	uint16_t command, transaction;
	uint8_t secret[NVME_SECRET_BYTES], challenge[NVME_SECRET_BYTES];
};

/* Until it lacks input, or reaches a state in which the caller acts. */
void nvme_greeting_run(struct nvme_greeting *g, struct nvme_queue *q);
/*
 * controller: the ID, if this is an admin queue. secret: NULL = the client need not prove one.
 * challenge: as many fresh random bytes.
 */
void nvme_greeting_admit(struct nvme_greeting *g, struct nvme_queue *q, uint16_t controller,
			 const uint8_t *secret, const uint8_t *challenge);
/* With NVME_DO_NOT_RETRY in the status, Linux removes the path for good. */
void nvme_greeting_refuse(struct nvme_greeting *g, struct nvme_queue *q, const char *cause,
			  enum nvme_status status);

#endif
