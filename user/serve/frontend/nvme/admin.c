/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nvme/admin.h"

#include "base/minmax.h"
#include "base/version.h"

enum { PROPERTY_CAP = 0x00, PROPERTY_VS = 0x08, PROPERTY_CC = 0x14, PROPERTY_CSTS = 0x1c };
enum { FEATURE_QUEUES = 0x07, FEATURE_EVENTS = 0x0b, FEATURE_KEEP_ALIVE = 0x0f };

#define CC_ENABLE      0x1u
#define CC_SHUTDOWN    0xc000u
#define CSTS_READY     0x1u
#define CSTS_SHUT_DOWN 0x8u
/* The queues' depth; they are contiguous; ready within 7.5 s; the NVM command set. */
#define CAPABILITIES ((NVME_QUEUE_DEPTH - 1) | 1ull << 16 | 15ull << 24 | 1ull << 37)

static enum nvme_status get_property(const struct nvme_admin *a, uint32_t offset, uint64_t *value)
{
	if (offset == PROPERTY_CAP)
		*value = CAPABILITIES;
	else if (offset == PROPERTY_VS)
		*value = NVME_VERSION;
	else if (offset == PROPERTY_CC)
		*value = a->configuration;
	else if (offset == PROPERTY_CSTS)
		*value = (a->configuration & CC_ENABLE ? CSTS_READY : 0) |
			 (a->configuration & CC_SHUTDOWN ? CSTS_SHUT_DOWN : 0);
	else
		return NVME_INVALID_FIELD;
	return NVME_SUCCESS;
}

static enum nvme_status run_fabrics(struct nvme_admin *a, const struct nvme_sqe *sqe,
				    uint64_t *result)
{
	if (nvme_is_fabrics(sqe, NVME_PROPERTY_GET))
		return get_property(a, sqe->dw11, result);
	if (!nvme_is_fabrics(sqe, NVME_PROPERTY_SET))
		return NVME_INVALID_OPCODE;
	if (sqe->dw11 != PROPERTY_CC)
		return NVME_INVALID_FIELD;
	a->has_stopped |= sqe->dw12 & CC_SHUTDOWN || a->configuration & ~sqe->dw12 & CC_ENABLE;
	a->configuration = sqe->dw12;
	return NVME_SUCCESS;
}

/* The keep-alive timeout stays as in Connect: a longer one would delay a failover. */
static enum nvme_status run_feature(struct nvme_admin *a, const struct nvme_sqe *sqe,
				    uint64_t *result)
{
	bool sets = sqe->opcode == NVME_SET_FEATURES;

	switch ((uint8_t)sqe->dw10) {
	case FEATURE_QUEUES:
		return NVME_SUCCESS; /* the result 0 stands for one I/O queue */
	case FEATURE_EVENTS:
		*result = a->enabled_events = sets ? sqe->dw11 : a->enabled_events;
		return NVME_SUCCESS;
	case FEATURE_KEEP_ALIVE:
		*result = a->keep_alive_ms;
		return sets && sqe->dw11 != a->keep_alive_ms ? NVME_INVALID_FIELD : NVME_SUCCESS;
	default:
		return NVME_INVALID_FIELD;
	}
}

static void identify_controller(const struct nvme_admin *a, uint8_t *page)
{
	nvme_put_text(page + 4, 20, a->serial, ' ');
	nvme_put_text(page + 24, 40, a->model, ' ');
	nvme_put_text(page + 64, 8, XBD_VERSION_TEXT, ' ');
	page[77] = __builtin_ctz(NVME_TRANSFER_MAX / NVME_PAGE_BYTES); /* MDTS */
	nvme_put(page + 78, 2, a->controller);
	nvme_put(page + 80, 4, NVME_VERSION);
	page[96] = 1;					/* CTRATT: host IDs have 128 bits */
	page[260] = 3;					/* FRMW: one read-only slot */
	page[261] = 4;					/* LPA: log pages take an offset */
	nvme_put(page + 320, 2, 1);			/* KAS: in steps of 100 ms */
	nvme_put(page + 514, 2, NVME_QUEUE_DEPTH);	/* MAXCMD */
	nvme_put(page + 536, 4, 1 | 1 << 20 | 1 << 21); /* SGLS: in the capsule, or by PDUs */
	nvme_put_text(page + 768, NVME_NQN_BYTES, a->subsystem, 0);
	page[1803] = 1; /* MSDBD */
}

void nvme_log_add(const struct nvme_log *log, uint64_t offset, const void *bytes, size_t len)
{
	uint64_t from = max_u64(offset, log->offset);

	if (from < offset + len && from - log->offset < log->len)
		memcpy(log->data + (from - log->offset), (const uint8_t *)bytes + (from - offset),
		       min_u64(offset + len - from, log->len - (from - log->offset)));
}

static enum nvme_status send_page(struct nvme_admin *a, struct nvme_queue *q,
				  const struct nvme_sqe *sqe)
{
	const struct nvme_log log = {(uint8_t)sqe->dw10, sqe->dw10 >> 8 & 0xf,
				     (uint64_t)sqe->dw13 << 32 | sqe->dw12, sqe->sgl_len,
				     nvme_queue_data(q)};
	bool identifies = sqe->opcode == NVME_IDENTIFY;
	uint64_t dwords = ((uint64_t)(sqe->dw11 & UINT16_MAX) << 16 | sqe->dw10 >> 16) + 1;
	enum nvme_status status;

	if (log.len != (identifies ? NVME_PAGE_BYTES : 4 * dwords) || log.len > NVME_TRANSFER_MAX)
		return NVME_INVALID_SGL_LENGTH;
	memset(log.data, 0, log.len);
	if (identifies && (uint8_t)sqe->dw10 == NVME_IDENTIFY_CONTROLLER)
		identify_controller(a, log.data);
	status = identifies ? a->ops->identify(a, sqe, log.data) : a->ops->read_log(a, &log);
	if (status == NVME_SUCCESS)
		nvme_queue_add_data(q, sqe->id, 0, log.len, true);
	return status;
}

static enum nvme_status run_command(struct nvme_admin *a, struct nvme_queue *q,
				    const struct nvme_sqe *sqe, uint64_t *result)
{
	switch (sqe->opcode) {
	case NVME_FABRICS:
		return run_fabrics(a, sqe, result);
	case NVME_IDENTIFY:
	case NVME_GET_LOG_PAGE:
		return send_page(a, q, sqe);
	case NVME_SET_FEATURES:
	case NVME_GET_FEATURES:
		return run_feature(a, sqe, result);
	case NVME_ABORT:
		*result = 1; /* it was not aborted */
		return NVME_SUCCESS;
	case NVME_KEEP_ALIVE:
		return NVME_SUCCESS;
	case NVME_ASYNC_EVENT:
		return NVME_TOO_MANY_EVENT_REQUESTS;
	default:
		return NVME_INVALID_OPCODE;
	}
}

bool nvme_admin_run(struct nvme_admin *a, struct nvme_queue *q)
{
	struct nvme_input in;
	bool has_run = false;

	while (nvme_queue_has_room(q, NVME_TRANSFER_MAX) && nvme_queue_take(q, &in)) {
		uint64_t result = 0;
		enum nvme_status status;

		if (!in.is_command)
			return nvme_queue_fail(q, "it has sent data that was not requested");
		has_run = true;
		if (in.sqe.opcode == NVME_ASYNC_EVENT && !a->has_event_command) {
			a->event_command = in.sqe.id;
			a->has_event_command = true;
			continue;
		}
		status = run_command(a, q, &in.sqe, &result);
		nvme_queue_respond(q, in.sqe.id, status, result);
	}
	return has_run;
}

bool nvme_admin_notify(struct nvme_admin *a, struct nvme_queue *q, uint32_t event)
{
	/* A notice, its subtype, and the log page that has the details. */
	uint32_t result = event == NVME_EVENT_ANA ? 2 | 3 << 8 | NVME_LOG_ANA << 16
						  : 2 | NVME_LOG_CHANGED_NAMESPACES << 16;

	if (!a->has_event_command || !(a->enabled_events & event) || !nvme_queue_has_room(q, 0))
		return false;
	a->has_event_command = false;
	nvme_queue_respond(q, a->event_command, NVME_SUCCESS, result);
	return true;
}
