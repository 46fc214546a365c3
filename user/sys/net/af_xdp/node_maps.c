/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/node_maps.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "sys/net/attach/shared.h"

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

_Static_assert(NETS_MAX + 2 <= XBD_SOURCES_MAX, "the ranges and a default for each family");

/* The trie restarts a walk at a key that is gone, so the next key is fetched first. */
static void remove_sources(int fd, uint32_t store)
{
	struct xbd_source_key at, next;
	bool more = !bpf_map_get_next_key(fd, NULL, &next);

	while (more) {
		at = next;
		more = !bpf_map_get_next_key(fd, &at, &next);
		if (at.store == store)
			(void)bpf_map_delete_elem(fd, &at);
	}
}

static int add_source(int fd, uint32_t store, const struct nets_range *r, uint32_t served)
{
	struct xbd_source_key key = {.bits = 32u + r->bits, .store = store};

	memcpy(key.a.b, r->addr, sizeof(key.a.b));
	return bpf_map_update_elem(fd, &key, &served, BPF_ANY);
}

int node_maps_set_sources(const struct node_maps *m, uint32_t store, const struct nets *allow)
{
	/* IPv4 has a default of its own, since ::/0 does not include it */
	static const struct nets_range all6, all4 = {.addr = {[10] = 0xff, 0xff}, .bits = 96};
	int fd = m->fd[MAP_SOURCES], err;

	remove_sources(fd, store);
	err = add_source(fd, store, &all6, !allow->n);
	if (!err)
		err = add_source(fd, store, &all4, !allow->n);
	for (uint32_t i = 0; i < allow->n && !err; i++)
		err = add_source(fd, store, &allow->range[i], true);
	return err;
}

void node_maps_set_flow(const struct node_maps *m, uint32_t store, const struct peer_key *from,
			const struct xbd_flow *flow)
{
	struct xbd_flow_key key = {
		.from = peer_endpoint(from).a, .port = from->port, .store = (uint16_t)store};

	/* if this fails, the flow stays with the UDP socket */
	if (flow)
		(void)bpf_map_update_elem(m->fd[MAP_FLOWS], &key, flow, BPF_ANY);
	else
		(void)bpf_map_delete_elem(m->fd[MAP_FLOWS], &key);
}
