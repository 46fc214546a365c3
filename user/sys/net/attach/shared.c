/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/shared.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "sys/io/foreign.h"
#include "sys/io/lock.h"

#define MAPS_MAX  32u
#define NET_GUARD ROOT_RUN_DIR "/net.lock" /* as in tmpfiles.conf */

static _Thread_local struct lock held;

/* Locks on it are seen by all processes of the namespace, and end with those that hold them. */
static int open_namespace(void)
{
	int fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int shared_lock(unsigned ms)
{
	struct lock lock = {.fd = open_namespace(), .guard_path = NET_GUARD};
	int err;

	if (lock.fd < 0)
		return lock.fd;
	err = lock_take(&lock, ms);
	if (err) {
		close(lock.fd);
		return err == -EWOULDBLOCK ? -EBUSY : err;
	}
	held = lock;
	return lock.fd;
}

void shared_unlock(int lock)
{
	if (lock < 0)
		return;
	XBD_ASSERT(lock == held.fd);
	lock_release(&held);
	close(lock);
}

/* One byte for each number. */
int shared_be_present(uint64_t number)
{
	struct flock byte = {.l_type = F_RDLCK, .l_start = (off_t)number, .l_len = 1};
	int fd = open_namespace(), err;

	if (fd < 0 || !fcntl(fd, F_OFD_SETLK, &byte))
		return fd;
	err = -errno;
	close(fd);
	return err;
}

bool shared_is_present(uint64_t number)
{
	struct flock byte = {.l_type = F_WRLCK, .l_start = (off_t)number, .l_len = 1};
	int fd = open_namespace();
	bool there = fd < 0 || fcntl(fd, F_OFD_GETLK, &byte) || byte.l_type != F_UNLCK;

	if (fd >= 0)
		close(fd);
	return there; /* errors count as yes: nobody is taken for dead who may be alive */
}

int shared_find_map(uint32_t prog_id, const char *name)
{
	uint32_t ids[MAPS_MAX], len = sizeof(struct bpf_prog_info);
	struct bpf_prog_info prog = {.nr_map_ids = MAPS_MAX, .map_ids = (uintptr_t)ids};
	int fd = bpf_prog_get_fd_by_id(prog_id), err;

	if (fd < 0)
		return fd;
	err = bpf_obj_get_info_by_fd(fd, &prog, &len);
	close(fd);
	for (uint32_t i = 0; !err && i < prog.nr_map_ids && i < MAPS_MAX; i++) {
		struct bpf_map_info map = {0};

		len = sizeof(map);
		fd = bpf_map_get_fd_by_id(ids[i]);
		if (fd >= 0 && !bpf_obj_get_info_by_fd(fd, &map, &len) && !strcmp(map.name, name))
			return fd;
		if (fd >= 0)
			close(fd);
	}
	return err ? err : -ENOENT;
}

/* An interface's number says nothing about its namespace, but the caller has found this very
 * program on an interface of ours. The answer has the interface at the same place for XDP and tcx.
 */
int shared_find_link(uint32_t prog_id, unsigned ifindex)
{
	uint32_t id = 0;

	while (!bpf_link_get_next_id(id, &id)) {
		struct bpf_link_info info = {0};
		uint32_t len = sizeof(info);
		int fd = bpf_link_get_fd_by_id(id);

		if (fd == -EPERM)
			return fd;
		if (fd < 0)
			continue;
		if (!bpf_obj_get_info_by_fd(fd, &info, &len) && info.prog_id == prog_id &&
		    info.xdp.ifindex == ifindex)
			return fd;
		close(fd);
	}
	return -ENOENT;
}

uint32_t shared_map_id(int map_fd)
{
	struct bpf_map_info info = {0};
	uint32_t len = sizeof(info);

	return bpf_obj_get_info_by_fd(map_fd, &info, &len) ? 0 : info.id;
}

int read_prog_name(uint32_t id, char *name)
{
	struct bpf_prog_info info = {0};
	uint32_t len = sizeof(info);
	int fd = bpf_prog_get_fd_by_id(id), err;

	if (fd < 0)
		return fd;
	err = bpf_obj_get_info_by_fd(fd, &info, &len);
	close(fd);
	memcpy(name, info.name, BPF_OBJ_NAME_LEN);
	return err;
}

bool prog_is_ours(const char *name)
{
	static const char *const ours[] = {PROG_NODE,	  "xbd_fold_xdp", "xbd_fold_tc",
					   "xbd_fan_out", "xbd_relay",	  "xbd_relay_hop"};

	for (unsigned i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		if (!strcmp(name, ours[i]))
			return true;
	return false;
}

bool shared_link_is_attached(int link_fd)
{
	struct bpf_link_info info = {0};
	uint32_t len = sizeof(info);

	return link_fd >= 0 && !bpf_obj_get_info_by_fd(link_fd, &info, &len) && info.xdp.ifindex;
}

void sum_percpu(int map_fd, uint32_t first, uint32_t n, uint64_t *out)
{
	int cpus = libbpf_num_possible_cpus();
	uint64_t *v = cpus > 0 ? calloc((size_t)cpus, sizeof(*v)) : NULL;

	for (uint32_t k = first; v && k < first + n; k++) {
		if (bpf_map_lookup_elem(map_fd, &k, v))
			continue;
		for (int i = 0; i < cpus; i++)
			out[k - first] += v[i];
	}
	free(v);
}
