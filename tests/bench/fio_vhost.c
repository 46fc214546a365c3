/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An engine for fio that speaks vhost-user-blk as a guest does: one split ring with event indices,
 * eventfds, and no polling. --filename is the socket. scripts/bench host builds it.
 */
#include <fio.h>
#include <linux/virtio_blk.h>
#include <linux/virtio_config.h>
#include <linux/virtio_ring.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>

#define RING	     1024u
#define REQUESTS     (RING / 3) /* each has a header, its data and a status */
#define MEMORY_BYTES (64u << 20)

enum {
	GET_FEATURES = 1,
	SET_FEATURES,
	SET_OWNER,
	SET_MEM_TABLE = 5,
	SET_VRING_NUM = 8,
	SET_VRING_ADDR,
	SET_VRING_BASE,
	SET_VRING_KICK = 12,
	SET_VRING_CALL,
};

/* The guest's addresses are offsets in this. */
struct memory {
	struct vring_desc desc[RING];
	struct {
		uint16_t flags, idx, ring[RING], used_event;
	} avail;
	_Alignas(4096) struct {
		uint16_t flags, idx;
		struct vring_used_elem ring[RING];
		uint16_t avail_event;
	} used;
	_Alignas(4096) struct virtio_blk_outhdr header[REQUESTS];
	uint8_t status[REQUESTS];
	_Alignas(4096) char data[];
};

struct job {
	struct memory *m;
	int memory, socket, kick, call;
	uint16_t filled, reaped;
	struct io_u *io[REQUESTS], *ended[REQUESTS];
};

static bool tell(struct job *j, uint32_t type, const void *payload, uint32_t len, int fd)
{
	uint32_t head[3] = {type, 1, len};
	struct iovec iov[2] = {{head, sizeof(head)}, {(void *)payload, len}};
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {0};
	struct msghdr m = {.msg_iov = iov, .msg_iovlen = 2};

	if (fd >= 0) {
		m.msg_control = control;
		m.msg_controllen = sizeof(control);
		*CMSG_FIRSTHDR(&m) = (struct cmsghdr){CMSG_LEN(sizeof(fd)), SOL_SOCKET, SCM_RIGHTS};
		memcpy(CMSG_DATA(CMSG_FIRSTHDR(&m)), &fd, sizeof(fd));
	}
	return sendmsg(j->socket, &m, 0) >= 0;
}

static int set_up(struct thread_data *td)
{
	struct job *j = td->io_ops_data = calloc(1, sizeof(*j));

	if (!j || td->o.iodepth > REQUESTS)
		return 1;
	td->files[0]->real_file_size = td->o.size;
	j->socket = socket(AF_UNIX, SOCK_STREAM, 0);
	j->kick = eventfd(0, 0);
	j->call = eventfd(0, 0);
	j->memory = memfd_create("guest", 0);
	j->m = mmap(NULL, MEMORY_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, j->memory, 0);
	return j->m == MAP_FAILED || ftruncate(j->memory, MEMORY_BYTES);
}

/* The reply to GET_FEATURES shows that the rest was accepted. */
static int connect_job(struct thread_data *td)
{
	struct job *j = td->io_ops_data;
	const uint64_t features = 1ull << VIRTIO_F_VERSION_1 | 1u << VIRTIO_RING_F_EVENT_IDX;
	const uint64_t base = (uintptr_t)j->m, zero = 0, table[] = {1, 0, MEMORY_BYTES, base, 0};
	const uint64_t ring[] = {0, base, (uintptr_t)&j->m->used, (uintptr_t)&j->m->avail, 0};
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	char reply[20];

	snprintf(to.sun_path, sizeof(to.sun_path), "%s", td->files[0]->file_name);
	return connect(j->socket, (struct sockaddr *)&to, sizeof(to)) ||
	       !tell(j, SET_OWNER, NULL, 0, -1) || !tell(j, SET_FEATURES, &features, 8, -1) ||
	       !tell(j, SET_MEM_TABLE, table, sizeof(table), j->memory) ||
	       !tell(j, SET_VRING_NUM, (uint32_t[]){0, RING}, 8, -1) ||
	       !tell(j, SET_VRING_BASE, &zero, 8, -1) ||
	       !tell(j, SET_VRING_ADDR, ring, sizeof(ring), -1) ||
	       !tell(j, SET_VRING_CALL, &zero, 8, j->call) ||
	       !tell(j, SET_VRING_KICK, &zero, 8, j->kick) || !tell(j, GET_FEATURES, NULL, 0, -1) ||
	       recv(j->socket, reply, sizeof(reply), MSG_WAITALL) != sizeof(reply);
}

static void disconnect_job(struct thread_data *td)
{
	struct job *j = td->io_ops_data;

	if (j)
		close(j->socket);
}

static int give_memory(struct thread_data *td, size_t bytes)
{
	td->orig_buffer = ((struct job *)td->io_ops_data)->m->data;
	return bytes > MEMORY_BYTES - sizeof(struct memory);
}

static void keep_memory(struct thread_data *td)
{
}

static struct vring_desc describe(const struct memory *m, const void *at, uint32_t len,
				  uint16_t flags, uint16_t next)
{
	return (struct vring_desc){(uintptr_t)at - (uintptr_t)m, len, flags, next};
}

static enum fio_q_status queue(struct thread_data *td, struct io_u *io)
{
	struct job *j = td->io_ops_data;
	struct memory *m = j->m;
	const uint16_t n = io->index, at = 3 * n;
	const bool writes = io->ddir == DDIR_WRITE;

	if (io->ddir != DDIR_READ && !writes) {
		io->error = EOPNOTSUPP;
		return FIO_Q_COMPLETED;
	}
	j->io[n] = io;
	m->header[n] = (struct virtio_blk_outhdr){
		.type = writes ? VIRTIO_BLK_T_OUT : VIRTIO_BLK_T_IN, .sector = io->offset >> 9};
	m->desc[at] = describe(m, &m->header[n], sizeof(*m->header), VRING_DESC_F_NEXT, at + 1);
	m->desc[at + 1] = describe(m, io->xfer_buf, io->xfer_buflen,
				   VRING_DESC_F_NEXT | (writes ? 0 : VRING_DESC_F_WRITE), at + 2);
	m->desc[at + 2] = describe(m, &m->status[n], 1, VRING_DESC_F_WRITE, 0);
	m->avail.ring[j->filled++ % RING] = at;
	return FIO_Q_QUEUED;
}

static int commit(struct thread_data *td)
{
	struct job *j = td->io_ops_data;
	const uint16_t old = j->m->avail.idx;

	__atomic_store_n(&j->m->avail.idx, j->filled, __ATOMIC_SEQ_CST);
	if (vring_need_event(__atomic_load_n(&j->m->used.avail_event, __ATOMIC_SEQ_CST), j->filled,
			     old))
		eventfd_write(j->kick, 1);
	return 0;
}

static int reap(struct thread_data *td, unsigned min, unsigned max, const struct timespec *timeout)
{
	struct job *j = td->io_ops_data;
	struct memory *m = j->m;
	unsigned n = 0;
	eventfd_t count;

	for (;;) {
		while (n < max && __atomic_load_n(&m->used.idx, __ATOMIC_ACQUIRE) != j->reaped) {
			const unsigned i = m->used.ring[j->reaped++ % RING].id / 3;

			j->io[i]->error = m->status[i] ? EIO : 0;
			j->ended[n++] = j->io[i];
		}
		if (n >= min)
			return (int)n;
		__atomic_store_n(&m->avail.used_event, j->reaped, __ATOMIC_SEQ_CST);
		if (__atomic_load_n(&m->used.idx, __ATOMIC_SEQ_CST) == j->reaped)
			eventfd_read(j->call, &count);
	}
}

static struct io_u *get_event(struct thread_data *td, int i)
{
	return ((struct job *)td->io_ops_data)->ended[i];
}

static int ignore_file(struct thread_data *td, struct fio_file *f)
{
	return 0;
}

struct ioengine_ops ioengine = {
	.name = "vhost",
	.version = FIO_IOOPS_VERSION,
	.flags = FIO_DISKLESSIO | FIO_NOEXTEND | FIO_NODISKUTIL | FIO_MEMALIGN,
	.setup = set_up,
	.init = connect_job,
	.cleanup = disconnect_job,
	.iomem_alloc = give_memory,
	.iomem_free = keep_memory,
	.queue = queue,
	.commit = commit,
	.getevents = reap,
	.event = get_event,
	.open_file = ignore_file,
	.close_file = ignore_file,
	.invalidate = ignore_file,
};
