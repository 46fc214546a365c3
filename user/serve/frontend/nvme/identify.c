/* SPDX-License-Identifier: BSD-2-Clause */
/* What an I/O controller reports: its identify pages and its log pages. */
#include "serve/frontend/nvme/private.h"

enum { IDENTIFY_NAMESPACE, ACTIVE_NAMESPACES = 2, NAMESPACE_IDS, NVM_CONTROLLER = 6 };
enum { ANA_OPTIMIZED = 1, ANA_INACCESSIBLE = 3 };

#define ANA_GROUP	1u
#define ANA_ONLY_GROUPS 0x1u
#define ZERO_CELSIUS	273u

static struct nvme_controller *controller_of(struct nvme_admin *a)
{
	return container_of(a, struct nvme_controller, admin);
}

/* It announces no write cache: every completed write is durable. */
static void identify_controller(uint8_t *page)
{
	page[76] = 0x0b; /* CMIC: several ports and controllers, and ANA */
	nvme_put(page + 92, 4, NVME_EVENT_NAMESPACE | NVME_EVENT_ANA);
	page[111] = 1;		    /* CNTRLTYPE */
	page[342] = 10;		    /* ANATT, in seconds */
	page[343] = 0x45;	    /* ANACAP: optimized, inaccessible, a fixed group */
	nvme_put(page + 344, 4, 1); /* ANAGRPMAX */
	nvme_put(page + 348, 4, 1); /* NANAGRPID */
	page[512] = 0x66;	    /* SQES */
	page[513] = 0x44;	    /* CQES */
	nvme_put(page + 516, 4, 1); /* NN */
	page[520] = 0x0c;	    /* ONCS: Dataset Management and Write Zeroes */
	nvme_put(page + 540, 4, 1); /* MNAN */
	nvme_put(page + 1792, 4, (sizeof(struct nvme_sqe) + NVME_TRANSFER_MAX) / 16); /* IOCCSZ */
	nvme_put(page + 1796, 4, 1);						      /* IORCSZ */
}

/* Linux derives the physical block size from both the atomic and the preferred sizes. */
static void identify_namespace(const struct nvme_subsystem *s, uint8_t *page)
{
	static const uint8_t block_sized[] = {34, 36, 40, 44, 64, 66, 68, 70, 72};
	uint32_t size = nvme_block_size(s);

	for (size_t at = 0; at < 24; at += 8) /* NSZE, NCAP and NUSE */
		nvme_put(page + at, 8, blk_size(s->blk) / size);
	page[24] = 0x12; /* NSFEAT: it has atomic and preferred sizes */
	page[30] = 1;	 /* NMIC: shared */
	page[33] = 0x08; /* DLFEAT: Write Zeroes discards; a discard promises no zeroes */
	for (size_t i = 0; i < sizeof(block_sized); i++)
		nvme_put(page + block_sized[i], 2, XBD_BLOCK_SIZE / size - 1);
	nvme_put(page + 92, 4, ANA_GROUP);
	page[99] = blk_is_read_only(s->blk);
	memcpy(page + 104, &s->uuid, sizeof(s->uuid)); /* NGUID */
	page[130] = sector_shift(size);
}

static void list_identifiers(const struct nvme_subsystem *s, uint8_t *page)
{
	for (uint8_t type = 2; type <= 3; type++, page += 4 + sizeof(s->uuid)) { /* NGUID, UUID */
		page[0] = type;
		page[1] = sizeof(s->uuid);
		memcpy(page + 4, &s->uuid, sizeof(s->uuid));
	}
}

static enum nvme_status identify(struct nvme_admin *a, const struct nvme_sqe *sqe,
				 uint8_t page[NVME_PAGE_BYTES])
{
	struct nvme_controller *c = controller_of(a);
	const struct nvme_subsystem *s = c->subsystem;

	switch ((uint8_t)sqe->dw10) {
	case NVME_IDENTIFY_CONTROLLER:
		identify_controller(page);
		return NVME_SUCCESS;
	case ACTIVE_NAMESPACES:
		nvme_put(page, 4, sqe->nsid < NVME_NAMESPACE ? NVME_NAMESPACE : 0);
		return NVME_SUCCESS;
	case NVM_CONTROLLER:
		page[1] = __builtin_ctz(NVME_ZEROES_MAX / NVME_PAGE_BYTES);   /* WZSL */
		page[3] = 1;						      /* DMRL */
		nvme_put(page + 4, 4, NVME_DISCARD_MAX / nvme_block_size(s)); /* DMRSL */
		nvme_put(page + 8, 8, NVME_DISCARD_MAX / nvme_block_size(s)); /* DMSL */
		return NVME_SUCCESS;
	case IDENTIFY_NAMESPACE:
		if (!nvme_knows_size(c)) { /* Linux keeps what it has, or scans again later */
			c->announced_size = 0;
			return NVME_INTERRUPTED;
		}
		identify_namespace(s, page);
		break;
	case NAMESPACE_IDS:
		list_identifiers(s, page);
		break;
	default:
		return NVME_INVALID_FIELD;
	}
	return sqe->nsid == NVME_NAMESPACE ? NVME_SUCCESS : NVME_INVALID_NAMESPACE;
}

static void add_ana_log(const struct nvme_controller *c, const struct nvme_log *log)
{
	uint8_t page[52] = {0};

	nvme_put(page, 8, c->path.state); /* the change count */
	nvme_put(page + 8, 2, 1);
	nvme_put(page + 16, 4, ANA_GROUP);
	nvme_put(page + 24, 8, c->path.state + 1);
	page[32] = c->path.state == BLK_PATH_ACTIVE ? ANA_OPTIMIZED : ANA_INACCESSIBLE;
	if (!(log->flags & ANA_ONLY_GROUPS)) {
		nvme_put(page + 20, 4, 1);
		nvme_put(page + 48, 4, NVME_NAMESPACE);
	}
	nvme_log_add(log, 0, page, sizeof(page));
}

/* A volume has neither a sensor nor spare blocks, but the page has no value for "none". */
static void add_health_log(const struct nvme_log *log)
{
	uint8_t page[4] = {[3] = 100}; /* the spare, in percent */

	nvme_put(page + 1, 2, ZERO_CELSIUS);
	nvme_log_add(log, 0, page, sizeof(page));
}

static enum nvme_status read_log(struct nvme_admin *a, const struct nvme_log *log)
{
	switch (log->page) {
	case NVME_LOG_ANA:
		add_ana_log(controller_of(a), log);
		return NVME_SUCCESS;
	case NVME_LOG_CHANGED_NAMESPACES:
		nvme_log_add(log, 0, &(uint32_t){NVME_NAMESPACE}, 4);
		return NVME_SUCCESS;
	case NVME_LOG_HEALTH:
		add_health_log(log);
		return NVME_SUCCESS;
	case NVME_LOG_ERRORS:
	case NVME_LOG_FIRMWARE:
		return NVME_SUCCESS; /* mandatory, and empty */
	default:
		return NVME_INVALID_LOG_PAGE;
	}
}

const struct nvme_admin_ops nvme_controller_pages = {identify, read_log};
