/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nvme/discovery.h"

#include <stdio.h>

#include "base/container.h"

#define ENTRY_BYTES 1024u /* the header has as many */

static enum nvme_status identify(struct nvme_admin *a, const struct nvme_sqe *sqe,
				 uint8_t page[NVME_PAGE_BYTES])
{
	page[111] = 2; /* CNTRLTYPE */
	return (uint8_t)sqe->dw10 == NVME_IDENTIFY_CONTROLLER ? NVME_SUCCESS : NVME_INVALID_FIELD;
}

static void add_entry(const struct nvme_log *log, uint64_t offset, const struct nvme_port *p)
{
	uint8_t entry[ENTRY_BYTES] = {0};
	char service[8];

	snprintf(service, sizeof(service), "%u", NVME_PORT);
	entry[0] = 3; /* TCP */
	entry[1] = strchr(p->address, ':') ? 2 : 1;
	entry[2] = 2; /* an NVM subsystem */
	entry[3] = p->needs_tls;
	nvme_put(entry + 4, 2, p->id);
	nvme_put(entry + 6, 2, UINT16_MAX); /* controllers are dynamic */
	nvme_put(entry + 8, 2, 32);	    /* the depth of the admin queue */
	nvme_put_text(entry + 32, 32, service, ' ');
	nvme_put_text(entry + 256, 256, p->subsystem, 0);
	nvme_put_text(entry + 512, 256, p->address, ' ');
	entry[768] = p->needs_tls ? 2 : 0; /* TLS 1.3 */
	nvme_log_add(log, offset, entry, sizeof(entry));
}

static enum nvme_status read_log(struct nvme_admin *a, const struct nvme_log *log)
{
	const struct nvme_discovery *d = container_of(a, struct nvme_discovery, admin);
	const uint64_t header[] = {1, d->nports}; /* the generation never changes */

	if (log->page != NVME_LOG_DISCOVERY)
		return NVME_INVALID_LOG_PAGE;
	nvme_log_add(log, 0, header, sizeof(header));
	for (uint64_t i = log->offset / ENTRY_BYTES ?: 1;
	     i <= d->nports && i * ENTRY_BYTES < log->offset + log->len; i++)
		add_entry(log, i * ENTRY_BYTES, &d->ports[i - 1]);
	return NVME_SUCCESS;
}

void nvme_discovery_start(struct nvme_discovery *d, const struct nvme_greeting *g,
			  const struct nvme_port *ports, size_t nports)
{
	static const struct nvme_admin_ops ops = {identify, read_log};

	*d = (struct nvme_discovery){
		{&ops, NVME_DISCOVERY_NQN, "discovery", "xbd", g->controller, g->keep_alive_ms},
		ports,
		nports};
}
