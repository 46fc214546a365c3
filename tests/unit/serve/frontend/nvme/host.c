/* SPDX-License-Identifier: BSD-2-Clause */
#include "host.h"

#include <stddef.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/minmax.h"

size_t host_feed(struct nvme_queue *q, const void *bytes, size_t len)
{
	struct iovec iov;

	if (!nvme_queue_recv_iov(q, &iov))
		return 0;
	len = min_u64(len, iov.iov_len);
	memcpy(iov.iov_base, bytes, len);
	nvme_queue_received(q, len);
	return len;
}

void host_initialize(struct nvme_queue *q, uint8_t digests)
{
	const struct nvme_ic ic = {{NVME_PDU_ICREQ, 0, sizeof(ic), 0, sizeof(ic)},
				   .digests = digests};

	memset(q, 0, offsetof(struct nvme_queue, in));
	host_feed(q, &ic, sizeof(ic));
	XBD_ASSERT(!nvme_queue_take(q, &(struct nvme_input){0}) && q->out_tail == sizeof(ic));
	nvme_queue_sent(q, sizeof(ic));
}

static void feed_with_digest(struct nvme_queue *q, uint8_t kind, const void *bytes, uint32_t len)
{
	XBD_ASSERT(host_feed(q, bytes, len) == len);
	if (q->digests & kind)
		host_feed(q, &(uint32_t){crc32c(0, bytes, len)}, NVME_DIGEST_BYTES);
}

static void send_pdu(struct nvme_queue *q, struct nvme_pdu *pdu, const void *data, uint32_t len)
{
	pdu->len = pdu->header_len + (q->digests & NVME_HEADER_DIGEST ? NVME_DIGEST_BYTES : 0);
	if (len) {
		pdu->data_offset = (uint8_t)pdu->len;
		pdu->len += len + (q->digests & NVME_DATA_DIGEST ? NVME_DIGEST_BYTES : 0);
	}
	feed_with_digest(q, NVME_HEADER_DIGEST, pdu, pdu->header_len);
	if (len)
		feed_with_digest(q, NVME_DATA_DIGEST, data, len);
}

void host_send(struct nvme_queue *q, struct nvme_sqe sqe, const void *data, uint32_t len)
{
	struct {
		struct nvme_pdu pdu;
		struct nvme_sqe sqe;
	} capsule = {{NVME_PDU_COMMAND, 0, sizeof(capsule)}, sqe};

	capsule.sqe.sgl_type = len ? NVME_SGL_IN_CAPSULE : NVME_SGL_TRANSPORT;
	capsule.sqe.sgl_len = len ?: sqe.sgl_len;
	send_pdu(q, &capsule.pdu, data, len);
}

void host_send_data(struct nvme_queue *q, uint32_t offset, const void *data, uint32_t len)
{
	struct nvme_transfer t = {{NVME_PDU_H2C_DATA, 0, sizeof(t)}, .offset = offset, .len = len};

	send_pdu(q, &t.pdu, data, len);
}

void host_connect(struct nvme_queue *q, const char *host, const char *subsystem,
		  uint16_t controller, uint32_t keep_alive_ms)
{
	uint8_t data[1024] = {0};

	nvme_put(data + 16, 2, controller);
	nvme_put_text(data + 256, 256, subsystem, 0);
	nvme_put_text(data + 512, 256, host, 0);
	host_send(q,
		  (struct nvme_sqe){NVME_FABRICS, .nsid = NVME_CONNECT,
				    .dw10 = controller ? 1 << 16 : 0, .dw11 = NVME_QUEUE_DEPTH - 1,
				    .dw12 = keep_alive_ms},
		  data, sizeof(data));
}

static void check_digest(const struct nvme_queue *q, uint8_t kind, const uint8_t *at, uint32_t len)
{
	XBD_ASSERT(!(q->digests & kind) ||
		   crc32c(0, at, len) == nvme_get(at + len, NVME_DIGEST_BYTES));
}

const struct host_reply *host_receive(struct nvme_queue *q)
{
	static struct host_reply r;
	struct iovec iov;

	r.status = HOST_NO_REPLY;
	r.requested = r.len = 0;
	while (r.status == HOST_NO_REPLY && !r.requested && nvme_queue_send_iov(q, &iov)) {
		const uint8_t *at = iov.iov_base;
		struct nvme_response response;
		struct nvme_transfer t;

		memcpy(&t, at, sizeof(t));
		memcpy(&response, at, sizeof(response));
		XBD_ASSERT(t.pdu.len <= iov.iov_len && t.pdu.header_len == sizeof(t));
		check_digest(q, NVME_HEADER_DIGEST, at, sizeof(t));
		if (t.pdu.type == NVME_PDU_C2H_DATA) {
			XBD_ASSERT(t.offset + t.len <= sizeof(r.data));
			check_digest(q, NVME_DATA_DIGEST, at + t.pdu.data_offset, t.len);
			memcpy(r.data + t.offset, at + t.pdu.data_offset, t.len);
			r.len += t.len;
		} else if (t.pdu.type == NVME_PDU_R2T) {
			r.requested = t.len;
		} else {
			XBD_ASSERT(t.pdu.type == NVME_PDU_RESPONSE);
			r.status = response.status >> 1;
			r.result = response.result;
		}
		nvme_queue_sent(q, t.pdu.len);
	}
	return &r;
}

void host_attach(struct nvme_subsystem *s, struct nvme_queue *q, const char *client, uint16_t id,
		 uint32_t keep_alive_ms, uint8_t digests)
{
	struct nvme_greeting g = {0};

	host_initialize(q, digests);
	host_connect(q, "nqn.host", NVME_UUID_NQN HOST_UUID,
		     keep_alive_ms == HOST_IO_QUEUE ? id : 0, keep_alive_ms);
	nvme_greeting_run(&g, q);
	nvme_greeting_admit(&g, q, id, NULL, NULL);
	XBD_ASSERT(!host_receive(q)->status);
	nvme_queue_attach(s, q, &g, client, false);
}
