/* SPDX-License-Identifier: BSD-2-Clause */
/* The parts of NVMe 1.4, NVMe over Fabrics and NVMe/TCP that xbd uses. All is little-endian. */
#ifndef XBD_NVME_WIRE_H
#define XBD_NVME_WIRE_H

#include <stdint.h>
#include <string.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "fields are used as they arrive");

#define NVME_PORT	    4420
#define NVME_DISCOVERY_PORT 8009
#define NVME_DISCOVERY_NQN  "nqn.2014-08.org.nvmexpress.discovery"
#define NVME_UUID_NQN	    "nqn.2014-08.org.nvmexpress:uuid:" /* and a volume's UUID */
#define NVME_NQN_BYTES	    224u			       /* with its NUL */
#define NVME_UUID_BYTES	    37u				       /* likewise, as text */
#define NVME_VERSION	    0x10400u
#define NVME_PAGE_BYTES	    4096u
#define NVME_DIGEST_BYTES   4u

enum nvme_pdu_type {
	NVME_PDU_ICREQ,
	NVME_PDU_ICRESP,
	NVME_PDU_H2C_TERM,
	NVME_PDU_C2H_TERM,
	NVME_PDU_COMMAND,
	NVME_PDU_RESPONSE,
	NVME_PDU_H2C_DATA,
	NVME_PDU_C2H_DATA,
	NVME_PDU_R2T = 9,
};

/* The first two also are the bits of nvme_ic.digests. */
#define NVME_HEADER_DIGEST 0x1u
#define NVME_DATA_DIGEST   0x2u
#define NVME_LAST_PDU	   0x4u

struct nvme_pdu {
	uint8_t type, flags, header_len, data_offset;
	uint32_t len;
};

/* ICReq and ICResp. */
struct nvme_ic {
	struct nvme_pdu pdu;
	uint16_t version;
	uint8_t alignment, digests;
	uint32_t max_data;
	uint8_t reserved[112];
};

/* H2CData, C2HData and R2T. */
struct nvme_transfer {
	struct nvme_pdu pdu;
	uint16_t command, tag;
	uint32_t offset, len, reserved;
};

#define NVME_SGL_IN_CAPSULE 0x01u
#define NVME_SGL_TRANSPORT  0x5au

struct nvme_sqe {
	uint8_t opcode, flags;
	uint16_t id;
	uint32_t nsid; /* of a fabrics command: its type, in the low byte */
	uint64_t reserved[2];
	uint64_t sgl_offset;
	uint32_t sgl_len;
	uint8_t sgl_reserved[3], sgl_type;
	uint32_t dw10, dw11, dw12, dw13, dw14, dw15;
};

struct nvme_response {
	struct nvme_pdu pdu;
	uint64_t result;
	uint16_t head, queue, command, status;
};

_Static_assert(sizeof(struct nvme_ic) == 128 && sizeof(struct nvme_transfer) == 24 &&
		       sizeof(struct nvme_sqe) == 64 && sizeof(struct nvme_response) == 24,
	       "no padding");

enum nvme_opcode {
	NVME_FLUSH = 0x00,
	NVME_WRITE = 0x01,
	NVME_READ = 0x02,
	NVME_WRITE_ZEROES = 0x08,
	NVME_DATASET_MANAGEMENT = 0x09,
	NVME_FABRICS = 0x7f,
};

enum nvme_admin_opcode {
	NVME_GET_LOG_PAGE = 0x02,
	NVME_IDENTIFY = 0x06,
	NVME_ABORT = 0x08,
	NVME_SET_FEATURES = 0x09,
	NVME_GET_FEATURES = 0x0a,
	NVME_ASYNC_EVENT = 0x0c,
	NVME_KEEP_ALIVE = 0x18,
};

enum nvme_fabrics_type {
	NVME_PROPERTY_SET = 0x00,
	NVME_CONNECT = 0x01,
	NVME_PROPERTY_GET = 0x04,
	NVME_AUTH_SEND = 0x05,
	NVME_AUTH_RECEIVE = 0x06,
};

#define NVME_DO_NOT_RETRY 0x4000

enum nvme_status {
	NVME_SUCCESS,
	NVME_INVALID_OPCODE = NVME_DO_NOT_RETRY | 0x01,
	NVME_INVALID_FIELD = NVME_DO_NOT_RETRY | 0x02,
	NVME_INVALID_NAMESPACE = NVME_DO_NOT_RETRY | 0x0b,
	NVME_INVALID_SGL_LENGTH = NVME_DO_NOT_RETRY | 0x0f,
	NVME_WRITE_PROTECTED = NVME_DO_NOT_RETRY | 0x20,
	NVME_LBA_OUT_OF_RANGE = NVME_DO_NOT_RETRY | 0x80,
	NVME_CAPACITY_EXCEEDED = NVME_DO_NOT_RETRY | 0x81,
	NVME_TOO_MANY_EVENT_REQUESTS = NVME_DO_NOT_RETRY | 0x105,
	NVME_INVALID_LOG_PAGE = NVME_DO_NOT_RETRY | 0x109,
	NVME_INVALID_HOST = NVME_DO_NOT_RETRY | 0x184,
	NVME_WRITE_FAULT = NVME_DO_NOT_RETRY | 0x280,
	NVME_READ_ERROR = NVME_DO_NOT_RETRY | 0x281,
	NVME_INTERRUPTED = 0x21,
	NVME_TRANSIENT_TRANSPORT_ERROR = 0x22,
	NVME_CONTROLLER_BUSY = 0x181,
	NVME_HOST_NOT_ALLOWED = 0x184, /* NVME_INVALID_HOST, but it may try again */
	NVME_ANA_INACCESSIBLE = 0x302,
};

enum nvme_log_page {
	NVME_LOG_ERRORS = 0x01,
	NVME_LOG_HEALTH = 0x02,
	NVME_LOG_FIRMWARE = 0x03,
	NVME_LOG_CHANGED_NAMESPACES = 0x04,
	NVME_LOG_ANA = 0x0c,
	NVME_LOG_DISCOVERY = 0x70,
};

/* Bits of the feature that enables events, and of the controller's OAES. */
#define NVME_EVENT_NAMESPACE 0x100u
#define NVME_EVENT_ANA	     0x800u

static inline void nvme_put(uint8_t *at, size_t bytes, uint64_t value)
{
	memcpy(at, &value, bytes);
}

static inline uint64_t nvme_get(const uint8_t *at, size_t bytes)
{
	uint64_t value = 0;

	memcpy(&value, at, bytes);
	return value;
}

/* ASCII fields are padded with spaces, and NQNs with zeroes. */
static inline void nvme_put_text(uint8_t *at, size_t bytes, const char *text, char padding)
{
	for (size_t i = 0; i < bytes; i++)
		at[i] = (uint8_t)(*text ? *text++ : padding);
}

#endif
