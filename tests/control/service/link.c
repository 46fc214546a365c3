/* SPDX-License-Identifier: BSD-2-Clause */
/* The client's side of NBD and of NVMe/TCP, with one request at a time. */
#include <poll.h>
#include <sys/un.h>

#include "base/sector.h"
#include "control/text.h"
#include "serve/frontend/nbd/wire.h"
#include "serve/frontend/nvme/name.h"
#include "service.h"

#define WORDS	      (XBD_BLOCK_SIZE / sizeof(uint64_t))
#define NBD_TCP_PORT  10809
#define REPLY_MAX     1024u
#define LOG_BYTES     (16u << 10)
#define KEEP_ALIVE_MS 300000u /* a seed ends before that */

static bool send_all(int fd, const void *bytes, size_t len)
{
	return write(fd, bytes, len) == (ssize_t)len;
}

static bool receive_all(int fd, void *bytes, size_t len)
{
	for (size_t done = 0; done < len;) {
		ssize_t n;

		if (descriptor_ready_at(fd) > world.now)
			(void)poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
		n = read(fd, (char *)bytes + done, len - done);
		if (n <= 0)
			return false;
		done += (size_t)n;
	}
	return true;
}

static enum link_result negotiate(struct link *l, const char *name)
{
	uint8_t bytes[REPLY_MAX + 1], *p = nbd_put32(bytes, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	uint32_t len = (uint32_t)strlen(name), type = NBD_REP_INFO;

	p = nbd_put32(nbd_put32(nbd_put32(nbd_put64(p, NBD_OPT_MAGIC), NBD_OPT_GO), len + 6), len);
	p = nbd_put16(mempcpy(p, name, len), 0);
	if (!receive_all(l->fd, (uint8_t[NBD_GREETING_BYTES]){0}, NBD_GREETING_BYTES) ||
	    !send_all(l->fd, bytes, (size_t)(p - bytes)))
		return LINK_BROKEN;
	while (type == NBD_REP_INFO) {
		if (!receive_all(l->fd, bytes, NBD_REP_BYTES))
			return LINK_BROKEN;
		type = nbd_get32(bytes + 12);
		len = nbd_get32(bytes + 16);
		XBD_ASSERT(len <= REPLY_MAX);
		if (!receive_all(l->fd, bytes, len))
			return LINK_BROKEN;
		if (type == NBD_REP_INFO && nbd_get16(bytes) == NBD_INFO_EXPORT)
			l->size = nbd_get64(bytes + 2);
	}
	l->refusal = format("%.*s", (int)len, bytes);
	return type == NBD_REP_ACK ? LINK_OK : LINK_REFUSED;
}

enum link_result link_connect_nbd(struct link *l, const char *name)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	enum link_result result = LINK_ABSENT;

	snprintf(at.sun_path, sizeof(at.sun_path), "%.60s/%.*s.nbd", world.conf.run_dir,
		 (int)strcspn(name, "@"), name);
	*l = (struct link){.fd = socket(AF_UNIX, SOCK_STREAM, 0), .refusal = ""};
	if (!connect(l->fd, (const struct sockaddr *)&at, sizeof(at)))
		result = negotiate(l, name);
	if (result)
		link_close(l, false);
	return result;
}

enum link_result link_connect_tcp(struct link *l, unsigned host, const char *name)
{
	int fd = descriptor_connect_tcp(host, NBD_TCP_PORT);
	enum link_result result;

	*l = (struct link){.fd = fd < 0 ? 0 : fd, .refusal = ""};
	result = l->fd ? negotiate(l, name) : LINK_ABSENT;
	if (result)
		link_close(l, false);
	return result;
}

static enum link_result transfer_nbd(struct link *l, bool writes, uint64_t offset, uint64_t *data)
{
	uint8_t bytes[NBD_REQUEST_BYTES], *p = nbd_put32(bytes, NBD_REQUEST_MAGIC);

	p = nbd_put64(nbd_put32(p, writes ? NBD_CMD_WRITE : NBD_CMD_READ), 1);
	nbd_put32(nbd_put64(p, offset), XBD_BLOCK_SIZE);
	if (!send_all(l->fd, bytes, sizeof(bytes)) ||
	    (writes && !send_all(l->fd, data, XBD_BLOCK_SIZE)) ||
	    !receive_all(l->fd, bytes, NBD_SIMPLE_BYTES))
		return LINK_BROKEN;
	XBD_ASSERT(nbd_get32(bytes) == NBD_SIMPLE_MAGIC);
	if (nbd_get32(bytes + 4))
		return LINK_FAILED;
	return writes || receive_all(l->fd, data, XBD_BLOCK_SIZE) ? LINK_OK : LINK_BROKEN;
}

/* out: the command's data. in: where data of the reply goes. */
static enum link_result call_nvme(int fd, struct nvme_sqe sqe, const void *out, void *in,
				  uint64_t *result)
{
	struct {
		struct nvme_pdu pdu;
		struct nvme_sqe sqe;
	} capsule = {{.type = NVME_PDU_COMMAND, .header_len = sizeof(capsule)}, sqe};
	struct nvme_response r = {0};

	capsule.pdu.data_offset = out ? sizeof(capsule) : 0;
	capsule.pdu.len = (uint32_t)sizeof(capsule) + (out ? sqe.sgl_len : 0);
	capsule.sqe.sgl_type = out ? NVME_SGL_IN_CAPSULE : NVME_SGL_TRANSPORT;
	if (!send_all(fd, &capsule, sizeof(capsule)) || (out && !send_all(fd, out, sqe.sgl_len)))
		return LINK_BROKEN;
	while (r.pdu.type != NVME_PDU_RESPONSE)
		if (!receive_all(fd, &r, sizeof(r)) || r.pdu.type == NVME_PDU_C2H_TERM ||
		    !receive_all(fd, in, r.pdu.len - sizeof(r)))
			return LINK_BROKEN;
	*result = r.result;
	return r.status >> 1 ? LINK_FAILED : LINK_OK;
}

/* *controller: 0 for the admin queue, which then gets its number. */
static enum link_result open_queue(int *fd, unsigned host, const char *subsystem,
				   uint64_t *controller)
{
	struct nvme_ic ic = {{.type = NVME_PDU_ICREQ, .header_len = sizeof(ic), .len = sizeof(ic)}};
	const struct nvme_sqe sqe = {.opcode = NVME_FABRICS,
				     .nsid = NVME_CONNECT,
				     .sgl_len = 1024,
				     .dw10 = *controller ? 1 << 16 : 0,
				     .dw11 = 31,
				     .dw12 = KEEP_ALIVE_MS};
	uint8_t data[1024] = {0};

	*fd = descriptor_connect_tcp(
		host, strcmp(subsystem, NVME_DISCOVERY_NQN) ? NVME_PORT : NVME_DISCOVERY_PORT);
	if (*fd < 0) {
		*fd = 0;
		return LINK_ABSENT;
	}
	nvme_put(data + 16, 2, *controller ?: UINT16_MAX);
	nvme_put_text(data + 256, 256, subsystem, 0);
	nvme_put_text(data + 512, 256, REMOTE_NQN, 0);
	if (!send_all(*fd, &ic, sizeof(ic)) || !receive_all(*fd, &ic, sizeof(ic)))
		return LINK_BROKEN;
	return call_nvme(*fd, sqe, data, NULL, controller);
}

const char *link_discover(unsigned host, const struct xbd_uuid *volume, bool boots)
{
	const struct nvme_sqe sqe = {.opcode = NVME_GET_LOG_PAGE,
				     .sgl_len = LOG_BYTES,
				     .dw10 = NVME_LOG_DISCOVERY | (LOG_BYTES / 4 - 1) << 16};
	char *log = calloc(1, LOG_BYTES);
	const char *found = NULL;
	struct nvme_name name;
	int fd;

	if (!open_queue(&fd, host, NVME_DISCOVERY_NQN, &(uint64_t){0}))
		(void)call_nvme(fd, sqe, NULL, log, &(uint64_t){0});
	if (fd)
		close(fd);
	for (char *nqn = log + 1024 + 256; !found && nqn < log + LOG_BYTES; nqn += 1024) {
		if (!nvme_name_parse(nqn, &name) || strcmp(name.uuid, UUID_TEXT(volume)))
			continue;
		if (boots)
			nvme_name_format(name.uuid, name.generation,
					 format("%lu-%x", strtoul(name.machine, NULL, 10) + 1,
						random_below(1u << 30)),
					 nqn);
		found = format("%s", nqn);
	}
	free(log);
	return found;
}

enum link_result link_connect_nvme(struct link *l, unsigned host, const char *subsystem)
{
	uint64_t controller = 0;
	enum link_result result;
	struct nvme_name name;
	struct xbd_uuid volume;

	XBD_ASSERT(nvme_name_parse(subsystem, &name) && !xbd_uuid_parse(name.uuid, &volume));
	*l = (struct link){.size = 1u << 20, .sector_size = sector_size_of(&volume), .refusal = ""};
	result = open_queue(&l->admin_fd, host, subsystem, &controller);
	controller &= UINT16_MAX;
	result = result ?: open_queue(&l->fd, host, subsystem, &controller);
	if (result)
		link_close(l, false);
	return result == LINK_FAILED ? LINK_REFUSED : result;
}

void link_identify(struct link *l)
{
	const struct nvme_sqe sqe = {
		.opcode = NVME_IDENTIFY, .nsid = 1, .sgl_len = NVME_PAGE_BYTES};
	uint8_t page[NVME_PAGE_BYTES] = {0};

	(void)call_nvme(l->admin_fd, sqe, NULL, page, &(uint64_t){0});
	l->size = nvme_get(page, 8) * l->sector_size;
}

static enum link_result transfer_nvme(struct link *l, bool writes, uint64_t offset, uint64_t *data)
{
	const struct nvme_sqe sqe = {.opcode = writes ? NVME_WRITE : NVME_READ,
				     .nsid = 1,
				     .sgl_len = XBD_BLOCK_SIZE,
				     .dw10 = (uint32_t)(offset / l->sector_size),
				     .dw12 = XBD_BLOCK_SIZE / l->sector_size - 1};

	return call_nvme(l->fd, sqe, writes ? data : NULL, data, &(uint64_t){0});
}

enum link_result link_transfer(struct link *l, bool writes, uint64_t offset, uint64_t *value)
{
	uint64_t data[WORDS];
	enum link_result result;

	for (unsigned i = 0; i < WORDS; i++)
		data[i] = *value;
	result = (l->admin_fd ? transfer_nvme : transfer_nbd)(l, writes, offset, data);
	if (!result && memcmp(data, data + 1, sizeof(data) - sizeof(*data)))
		violation("wrong-data", "the block at %lu is torn", offset);
	*value = data[0];
	return result;
}

void link_close(struct link *l, bool is_orderly)
{
	uint8_t bytes[NBD_REQUEST_BYTES] = {0};

	nbd_put32(nbd_put32(bytes, NBD_REQUEST_MAGIC), NBD_CMD_DISC);
	if (is_orderly && l->fd && !l->admin_fd)
		(void)send_all(l->fd, bytes, sizeof(bytes));
	if (l->fd)
		close(l->fd);
	if (l->admin_fd)
		close(l->admin_fd);
	l->fd = l->admin_fd = 0;
}

bool link_is_broken(const struct link *l)
{
	return l->fd && !descriptor_find(l->fd)->peer;
}
