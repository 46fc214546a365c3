/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/af_xdp/node_maps.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "net/attach/shared.h"

static const char *const names[] = {
#define X(name, text) text,
	NODE_MAPS(X)
#undef X
};

void node_maps_init(struct node_maps *m)
{
	for (unsigned i = 0; i < MAP_END; i++)
		m->fd[i] = -1;
}

int node_maps_of_object(struct node_maps *m, const struct bpf_object *obj)
{
	for (unsigned i = 0; i < MAP_END; i++) {
		if (m->fd[i] >= 0)
			continue;
		m->fd[i] =
			fcntl(bpf_object__find_map_fd_by_name(obj, names[i]), F_DUPFD_CLOEXEC, 3);
		if (m->fd[i] < 0)
			return -errno;
	}
	return 0;
}

int node_maps_of_program(struct node_maps *m, uint32_t prog_id)
{
	node_maps_init(m);
	for (unsigned i = 0; i < MAP_END; i++) {
		int fd = shared_find_map(prog_id, names[i]);

		if (fd == -ENOENT && i >= MAP_FIRST_OPTIONAL)
			continue;
		if (fd < 0) {
			node_maps_close(m);
			return fd;
		}
		m->fd[i] = fd;
	}
	return 0;
}

void node_maps_close(struct node_maps *m)
{
	for (unsigned i = 0; i < MAP_END; i++)
		if (m->fd[i] >= 0)
			close(m->fd[i]);
	node_maps_init(m);
}

int node_maps_reuse(const struct node_maps *m, const struct bpf_object *obj)
{
	int err = 0;

	for (unsigned i = 0; i < MAP_END && !err; i++)
		if (m->fd[i] >= 0)
			err = bpf_map__reuse_fd(bpf_object__find_map_by_name(obj, names[i]),
						m->fd[i]);
	return err;
}
