/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nvme/greeting.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "base/assert.h"
#include "base/guard.h"

#define CONNECT_BYTES	  1024u
#define MUST_AUTHENTICATE 0x20000u    /* in the result of Connect */
#define SECURITY_PROTOCOL 0xe9010100u /* dw10 of both authentication commands */
#define MESSAGE_BYTES	  16u	      /* before the challenge or the proof */
#define DESCRIPTOR_BYTES  64u
#define IDS_MAX		  30u /* hashes, and then as many groups */
#define CHAP		  1u
#define SHA256_ID	  1u
#define NULL_GROUP	  0u
#define SEQUENCE	  1u /* each connection has one transaction, with a fresh challenge */
#define AUTH_TRANSFER_MAX NVME_PAGE_BYTES

enum { NEGOTIATE, CHALLENGE, REPLY, SUCCESS };

static bool copy_nqn(char to[NVME_NQN_BYTES], const uint8_t *from)
{
	size_t len = strnlen((const char *)from, NVME_NQN_BYTES);

	for (size_t i = 0; i < len; i++)
		if (from[i] <= ' ' || from[i] > '~')
			return false;
	if (!len || len == NVME_NQN_BYTES)
		return false;
	memcpy(to, from, len + 1);
	return true;
}

/* These return the cause of a refusal, or NULL. */
static const char *take_connect(struct nvme_greeting *g, struct nvme_queue *q,
				const struct nvme_input *in)
{
	uint32_t size = (in->sqe.dw11 & UINT16_MAX) + 1;

	if (!nvme_is_fabrics(&in->sqe, NVME_CONNECT) || in->len != CONNECT_BYTES ||
	    in->sqe.dw10 & UINT16_MAX || size < 2 || !copy_nqn(g->subsystem, in->data + 256) ||
	    !copy_nqn(g->host, in->data + 512))
		return "its first command is no valid Connect";
	q->id = (uint16_t)(in->sqe.dw10 >> 16);
	if (q->id > 1 || size > NVME_QUEUE_DEPTH)
		return "it requests more or deeper queues than are offered";
	q->size = (uint16_t)size;
	q->head = 1;
	g->controller = (uint16_t)nvme_get(in->data + 16, 2);
	g->keep_alive_ms = in->sqe.dw12;
	return NULL;
}

void nvme_greeting_admit(struct nvme_greeting *g, struct nvme_queue *q, uint16_t controller,
			 const uint8_t *secret, const uint8_t *challenge)
{
	XBD_ASSERT(g->state == NVME_AWAITS_VERDICT);
	g->controller = q->id ? g->controller : controller;
	g->state = secret ? NVME_AWAITS_NEGOTIATE : NVME_GREETED;
	if (secret) {
		memcpy(g->secret, secret, sizeof(g->secret));
		memcpy(g->challenge, challenge, sizeof(g->challenge));
	}
	nvme_queue_respond(q, g->command, NVME_SUCCESS,
			   g->controller | (secret ? MUST_AUTHENTICATE : 0));
}

void nvme_greeting_refuse(struct nvme_greeting *g, struct nvme_queue *q, const char *cause,
			  enum nvme_status status)
{
	XBD_ASSERT(g->state != NVME_GREETED && cause);
	g->state = NVME_REFUSED;
	g->refusal = cause;
	nvme_queue_respond(q, g->command, status, 0);
}

static bool offers_chap(const uint8_t *descriptor)
{
	return descriptor[0] == CHAP && descriptor[2] <= IDS_MAX && descriptor[3] <= IDS_MAX &&
	       memchr(descriptor + 4, SHA256_ID, descriptor[2]) &&
	       memchr(descriptor + 4 + IDS_MAX, NULL_GROUP, descriptor[3]);
}

static const char *take_negotiation(struct nvme_greeting *g, const struct nvme_input *in)
{
	const uint8_t *m = in->data;

	if (m[0] || m[1] != NEGOTIATE || m[6] || in->len < 8u + m[7] * DESCRIPTOR_BYTES)
		return "its authentication is malformed, or asks for TLS";
	g->transaction = (uint16_t)nvme_get(m + 4, 2);
	for (size_t i = 0; i < m[7]; i++)
		if (offers_chap(m + 8 + i * DESCRIPTOR_BYTES))
			return NULL;
	return "it does not offer DH-HMAC-CHAP with SHA-256";
}

static bool compute_proof(const struct nvme_greeting *g, uint8_t proof[NVME_SECRET_BYTES])
{
	uint8_t text[NVME_SECRET_BYTES + 16 + 2 * NVME_NQN_BYTES] = {0}, *at = text;

	at = mempcpy(at, g->challenge, sizeof(g->challenge));
	nvme_put(at, 4, SEQUENCE);
	nvme_put(at + 4, 2, g->transaction);
	at = mempcpy(at + 7, "HostHost", 8);
	at = mempcpy(at, g->host, strlen(g->host) + 1);
	at = mempcpy(at, g->subsystem, strlen(g->subsystem));
	return HMAC(EVP_sha256(), g->secret, sizeof(g->secret), text, (size_t)(at - text), proof,
		    NULL);
}

static const char *take_proof(struct nvme_greeting *g, const struct nvme_input *in)
{
	const uint8_t *m = in->data;
	uint8_t proof[NVME_SECRET_BYTES];

	if (in->len < MESSAGE_BYTES + sizeof(proof) || m[0] != CHAP || m[1] != REPLY ||
	    nvme_get(m + 4, 2) != g->transaction || m[6] != sizeof(proof))
		return "its authentication is malformed";
	if (!compute_proof(g, proof) ||
	    GUARD(NVME_SECRET, CRYPTO_memcmp(proof, m + MESSAGE_BYTES, sizeof(proof))))
		return "its secret is wrong";
	return m[8] ? "it asks for a controller secret, which xbd lacks" : NULL;
}

static const char *send_message(struct nvme_greeting *g, struct nvme_queue *q,
				const struct nvme_sqe *sqe)
{
	uint8_t *m = nvme_queue_data(q);

	if (sqe->sgl_len < MESSAGE_BYTES + NVME_SECRET_BYTES || sqe->sgl_len > AUTH_TRANSFER_MAX)
		return "its authentication is malformed";
	memset(m, 0, sqe->sgl_len);
	m[0] = CHAP;
	m[1] = g->state == NVME_OWES_CHALLENGE ? CHALLENGE : SUCCESS;
	nvme_put(m + 4, 2, g->transaction);
	m[6] = NVME_SECRET_BYTES;
	if (g->state == NVME_OWES_CHALLENGE) {
		m[8] = SHA256_ID;
		nvme_put(m + 12, 4, SEQUENCE);
		memcpy(m + MESSAGE_BYTES, g->challenge, sizeof(g->challenge));
	}
	nvme_queue_add_data(q, sqe->id, 0, sqe->sgl_len, true);
	return NULL;
}

static const char *authenticate(struct nvme_greeting *g, struct nvme_queue *q,
				const struct nvme_input *in)
{
	bool sends = g->state == NVME_OWES_CHALLENGE || g->state == NVME_OWES_SUCCESS;
	const char *cause;

	if (!nvme_is_fabrics(&in->sqe, sends ? NVME_AUTH_RECEIVE : NVME_AUTH_SEND) ||
	    (in->sqe.dw10 & ~0xffu) != SECURITY_PROTOCOL || (!sends && in->len < MESSAGE_BYTES))
		return "it does not authenticate";
	cause = sends				    ? send_message(g, q, &in->sqe)
		: g->state == NVME_AWAITS_NEGOTIATE ? take_negotiation(g, in)
						    : take_proof(g, in);
	if (!cause)
		nvme_queue_respond(q, in->sqe.id, NVME_SUCCESS, 0);
	return cause;
}

void nvme_greeting_run(struct nvme_greeting *g, struct nvme_queue *q)
{
	struct nvme_input in;

	while (g->state != NVME_AWAITS_VERDICT && g->state != NVME_GREETED &&
	       nvme_queue_has_room(q, AUTH_TRANSFER_MAX) && nvme_queue_take(q, &in)) {
		const char *cause = g->refusal;

		if (!in.is_command) {
			nvme_queue_fail(q, "it has sent data before a command");
			return;
		}
		g->command = in.sqe.id;
		if (!cause)
			cause = (g->state == NVME_AWAITS_CONNECT ? take_connect
								 : authenticate)(g, q, &in);
		if (cause)
			nvme_greeting_refuse(g, q, cause, NVME_CONTROLLER_BUSY);
		else
			g->state++;
	}
}
