/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes what a stranger can send to a portal: NVMe/TCP until its admission, discovery, and a TLS
 * ClientHello. Byte 0 picks how the stream is cut. The challenge is fixed, so seeds can pass.
 */
#include <stddef.h>

#include "base/minmax.h"
#include "serve/service/published_volume.h"
#include "serve/service/visit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct visit visit;
static json_t *publications;

static void begin_visit(void)
{
	memset(&visit, 0, offsetof(struct visit, queue.in));
	XBD_ASSERT(!text_addr("10.0.0.9", 1, &visit.peer, NULL, NULL, 0));
	visit.local = visit.peer;
}

static void end_visit(enum visit_step step)
{
	const char *client = visit.admission.client;

	XBD_ASSERT(step == VISIT_WAITS || (step == VISIT_ENDED) == !!visit.refusal);
	XBD_ASSERT(step != VISIT_ADMITTED ||
		   (!strcmp(client, visit.admission.uses_tls ? "safe" : "web") &&
		    !strcmp(visit.volume, "vol")));
	visit_free(&visit);
}

static void speak_nvme(const uint8_t *data, size_t size, size_t most)
{
	enum visit_step step = VISIT_WAITS;
	struct iovec iov;

	begin_visit();
	while (size && step < VISIT_REPLACES && nvme_queue_recv_iov(&visit.queue, &iov)) {
		size_t n = min_u64(min_u64(size, most), iov.iov_len);

		memcpy(iov.iov_base, data, n);
		nvme_queue_received(&visit.queue, n);
		data += n;
		size -= n;
		step = visit_run_nvme(&visit, publications);
		(void)nvme_queue_send_iov(&visit.queue, &iov);
		nvme_queue_sent(&visit.queue, iov.iov_len);
	}
	end_visit(step);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	publications = publications ?: make_publications();
	if (size < 2 || size > NBD_TLS_IN_BYTES)
		return 0;
	speak_nvme(data + 1, size - 1, data[0] ?: size);
	begin_visit();
	memcpy(visit.queue.in, data + 1, size - 1);
	end_visit(visit_check_hello(&visit, publications, data[0] & 1, size - 1));
	return 0;
}
