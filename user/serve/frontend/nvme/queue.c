/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nvme/queue.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/guard.h"

#define COMMAND_BYTES (sizeof(struct nvme_pdu) + sizeof(struct nvme_sqe))
#define PDU_MAX	      (UINT8_MAX + NVME_TRANSFER_MAX + NVME_DIGEST_BYTES)

bool nvme_queue_fail(struct nvme_queue *q, const char *cause)
{
	q->fault = q->fault ?: cause;
	return false;
}

bool nvme_queue_recv_iov(struct nvme_queue *q, struct iovec *iov)
{
	if (q->is_stalled || q->fault)
		return false;
	if (q->in_head) {
		q->in_tail -= q->in_head;
		memmove(q->in, q->in + q->in_head, q->in_tail);
		q->in_head = 0;
	}
	*iov = (struct iovec){q->in + q->in_tail, NVME_BUFFER_BYTES - q->in_tail};
	return iov->iov_len;
}

void nvme_queue_received(struct nvme_queue *q, size_t bytes)
{
	XBD_ASSERT(bytes <= NVME_BUFFER_BYTES - q->in_tail);
	q->in_tail += (uint32_t)bytes;
}

bool nvme_queue_send_iov(struct nvme_queue *q, struct iovec *iov)
{
	*iov = (struct iovec){q->out + q->out_head, q->out_tail - q->out_head};
	return iov->iov_len;
}

void nvme_queue_sent(struct nvme_queue *q, size_t bytes)
{
	XBD_ASSERT(bytes <= q->out_tail - q->out_head);
	q->out_head += (uint32_t)bytes;
	if (q->out_head == q->out_tail)
		q->out_head = q->out_tail = 0;
}

static uint32_t digest_bytes(const struct nvme_queue *q, uint8_t kind)
{
	return q->digests & kind ? NVME_DIGEST_BYTES : 0;
}

/* Returns whether the PDU was complete and right. */
static bool initialize(struct nvme_queue *q, const struct nvme_pdu *pdu)
{
	struct nvme_ic ic;

	if (pdu->type != NVME_PDU_ICREQ || pdu->header_len != sizeof(ic) || pdu->len != sizeof(ic))
		return nvme_queue_fail(q, "it does not speak NVMe/TCP");
	if (q->in_tail - q->in_head < sizeof(ic))
		return false;
	memcpy(&ic, q->in + q->in_head, sizeof(ic));
	if (ic.version || ic.alignment)
		return nvme_queue_fail(q, "it requires another PDU format, or aligned data");
	q->in_head += sizeof(ic);
	q->digests = ic.digests & (NVME_HEADER_DIGEST | NVME_DATA_DIGEST);
	q->is_initialized = true;
	ic = (struct nvme_ic){.pdu = {NVME_PDU_ICRESP, 0, sizeof(ic), 0, sizeof(ic)},
			      .digests = q->digests,
			      .max_data = NVME_TRANSFER_MAX};
	memcpy(q->out, &ic, sizeof(ic));
	q->out_tail = sizeof(ic);
	return true;
}

/* *data_len gets the length of its data. */
static bool check_header(struct nvme_queue *q, const struct nvme_pdu *pdu, uint32_t *data_len)
{
	uint32_t end = pdu->header_len + digest_bytes(q, NVME_HEADER_DIGEST);
	uint32_t data_digest = digest_bytes(q, NVME_DATA_DIGEST);

	if (pdu->type == NVME_PDU_H2C_TERM)
		return nvme_queue_fail(q, "it has reported a protocol error");
	if (pdu->type == NVME_PDU_COMMAND ? pdu->header_len != COMMAND_BYTES
					  : pdu->type != NVME_PDU_H2C_DATA ||
						    pdu->header_len != sizeof(struct nvme_transfer))
		return nvme_queue_fail(q, "it has sent an unknown PDU");
	*data_len = 0;
	if (pdu->len == end)
		return true;
	if (pdu->data_offset < end || pdu->len <= pdu->data_offset + data_digest ||
	    pdu->len - pdu->data_offset - data_digest > NVME_TRANSFER_MAX)
		return nvme_queue_fail(q, "it has sent a PDU with a wrong length");
	*data_len = pdu->len - pdu->data_offset - data_digest;
	return true;
}

static bool is_damaged(const struct nvme_queue *q, uint8_t kind, const uint8_t *at, uint32_t len)
{
	return q->digests & kind && len &&
	       GUARD(NVME_DIGEST, crc32c(0, at, len) != nvme_get(at + len, NVME_DIGEST_BYTES));
}

_Static_assert(PDU_MAX < NVME_BUFFER_BYTES, "any PDU fits");

bool nvme_queue_take(struct nvme_queue *q, struct nvme_input *in)
{
	const uint8_t *at;
	struct nvme_pdu pdu;

	do {
		if (q->fault || q->in_tail - q->in_head < sizeof(pdu))
			return false;
		at = q->in + q->in_head;
		memcpy(&pdu, at, sizeof(pdu));
	} while (!q->is_initialized && initialize(q, &pdu));
	if (!q->is_initialized || !check_header(q, &pdu, &in->len) ||
	    q->in_tail - q->in_head < pdu.len)
		return false;
	in->data = at + pdu.data_offset;
	in->is_damaged = is_damaged(q, NVME_DATA_DIGEST, in->data, in->len);
	if (is_damaged(q, NVME_HEADER_DIGEST, at, pdu.header_len) ||
	    (in->is_damaged && !(q->id && q->controller)))
		return nvme_queue_fail(q, "a digest is wrong: the network has damaged a PDU");
	q->in_head += pdu.len;
	in->is_command = pdu.type == NVME_PDU_COMMAND;
	if (!in->is_command) {
		memcpy(&in->transfer, at, sizeof(in->transfer));
		return true;
	}
	memcpy(&in->sqe, at + sizeof(pdu), sizeof(in->sqe));
	q->head = q->head + 1 < q->size ? q->head + 1 : 0;
	return true;
}

static void add_bytes(struct nvme_queue *q, uint8_t kind, uint32_t len)
{
	uint8_t *at = q->out + q->out_tail;

	q->out_tail += len + digest_bytes(q, kind);
	XBD_ASSERT(q->out_tail <= NVME_BUFFER_BYTES);
	if (q->digests & kind)
		nvme_put(at + len, NVME_DIGEST_BYTES, crc32c(0, at, len));
}

/* All headers that a controller sends have one length. */
static void add_header(struct nvme_queue *q, const void *header)
{
	XBD_ASSERT(q->out_tail + sizeof(struct nvme_response) <= NVME_BUFFER_BYTES);
	memcpy(q->out + q->out_tail, header, sizeof(struct nvme_response));
	add_bytes(q, NVME_HEADER_DIGEST, sizeof(struct nvme_response));
}

static struct nvme_pdu make_pdu(const struct nvme_queue *q, enum nvme_pdu_type type)
{
	return (struct nvme_pdu){
		type, q->digests & NVME_HEADER_DIGEST, sizeof(struct nvme_response), 0,
		sizeof(struct nvme_response) + digest_bytes(q, NVME_HEADER_DIGEST)};
}

void nvme_queue_respond(struct nvme_queue *q, uint16_t command, enum nvme_status status,
			uint64_t result)
{
	add_header(q, &(struct nvme_response){make_pdu(q, NVME_PDU_RESPONSE), result, q->head,
					      q->id, command, (uint16_t)(status << 1)});
}

uint8_t *nvme_queue_data(struct nvme_queue *q)
{
	return q->out + q->out_tail + make_pdu(q, NVME_PDU_C2H_DATA).len;
}

void nvme_queue_add_data(struct nvme_queue *q, uint16_t command, uint32_t offset, uint32_t len,
			 bool is_last)
{
	struct nvme_transfer t = {make_pdu(q, NVME_PDU_C2H_DATA), command, 0, offset, len};

	XBD_ASSERT(len);
	t.pdu.flags = q->digests | (is_last ? NVME_LAST_PDU : 0);
	t.pdu.data_offset = (uint8_t)t.pdu.len;
	t.pdu.len += len + digest_bytes(q, NVME_DATA_DIGEST);
	add_header(q, &t);
	add_bytes(q, NVME_DATA_DIGEST, len);
}

void nvme_queue_request_data(struct nvme_queue *q, uint16_t command, uint32_t len)
{
	add_header(q, &(struct nvme_transfer){make_pdu(q, NVME_PDU_R2T), command, 0, 0, len});
}
