/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Datagrams, and net/net.h on top of them. An address is also the handle of a peer. That of a node
 * is its machine's number; all others add a descriptor and a serial number.
 */
#include <arpa/inet.h>

#include "sys/io/loop_request.h"
#include "sys/net/net.h"
#include "seam.h"

#define FIRST_IP	    0xc0000201u /* 192.0.2.1, reserved for documentation */
#define MACHINE_OF(address) ((address) % 16)
#define FD_OF(address)	    ((int)((address) / 16 % DESCRIPTORS))
#define QUEUE_MAX	    512u

struct packet {
	struct packet *next;
	uint64_t at;
	uint32_t from, len; /* no length: the reply to a ping, or "port unreachable" */
	uint64_t idle_ns;
	uint8_t bytes[];
};

struct net {
	struct descriptor *socket;
	struct loop_request *poll;
	struct loop *loop;
	struct xbd_keyring keys;
	enum xbd_side side;
	struct net_ops ops;
	void *ctx;
};

static const char *const types[UINT8_MAX + 1] = {
#define X(name, number, ...) [number] = #name,
	XBD_TYPES(X)
#undef X
};

static PER_SEED int node_fd[NODES_MAX];
static PER_SEED const struct net *node_net[NODES_MAX];
static PER_SEED uint32_t serial;

const char *network_address_text(unsigned machine)
{
	return format("192.0.2.%u", machine + 1);
}

int datagram_open(void)
{
	struct descriptor *d = descriptor_new(self, FD_DATAGRAM);

	d->address = (++serial * DESCRIPTORS + (uint32_t)d->fd) * 16 + self->machine;
	return d->fd;
}

uint32_t datagram_address(const struct sockaddr *addr)
{
	uint32_t node = ntohl(((const struct sockaddr_in *)addr)->sin_addr.s_addr) - FIRST_IP;
	uint32_t port = ntohs(((const struct sockaddr_in *)addr)->sin_port);

	XBD_ASSERT(node < NODES_MAX);
	return port == XBD_PORT ? node : node + port % 64 * 16; /* no socket has that address */
}

static struct descriptor *find_socket(uint32_t address)
{
	struct descriptor *d =
		descriptor_find(address < NODES_MAX ? node_fd[address] : FD_OF(address));

	return d && d->kind == FD_DATAGRAM && d->address == address ? d : NULL;
}

/* NULL = lost. Arrivals are rounded, so that a receiver takes several packets at once. */
static struct packet *enqueue(struct descriptor *to, uint32_t from, size_t len, uint64_t delay_ns)
{
	uint64_t tick = 200 * NS_US, at = ((world.now + delay_ns) / tick + 1) * tick +
					  world.machine[MACHINE_OF(to->address)].delay_ns;
	struct packet **link = &to->packets, *p;

	if (!can_send(MACHINE_OF(from), MACHINE_OF(to->address)) ||
	    prng_permille(&world.prng, world.loss))
		return NULL;
	for (unsigned n = 0; *link && (*link)->at <= at; link = &(*link)->next)
		if (++n == QUEUE_MAX)
			return NULL;
	p = malloc(sizeof(*p) + len);
	*p = (struct packet){*link, at, from, (uint32_t)len, NET_NO_DAEMON};
	task_wake(to->waiter, at);
	return *link = p;
}

static void transmit(struct descriptor *from, uint32_t address, const void *header,
		     const void *body, size_t body_len)
{
	struct descriptor *to = find_socket(address);
	unsigned copies = 1 + prng_permille(&world.prng, world.duplication);

	if (!to && address < NODES_MAX && can_send(self->machine, address))
		enqueue(from, address, 0, 0);
	for (unsigned i = 0; to && i < copies; i++) {
		struct packet *p =
			enqueue(to, from->address, sizeof(struct xbd_hdr) + body_len,
				random_below(i ? NS_S >> random_below(12) : 220 * NS_US));

		if (p)
			memcpy(p->bytes, header, sizeof(struct xbd_hdr));
		if (p && body_len)
			memcpy(p->bytes + sizeof(struct xbd_hdr), body, body_len);
	}
}

/* As XDP does, also for a daemon that hangs. */
static void answer_ping(struct descriptor *d, const struct xbd_hdr *ping)
{
	struct descriptor *node = d->remote < NODES_MAX ? find_socket(d->remote) : NULL;
	const struct xbd_send pong = {
		.type = XBD_T_PONG, .sender = XBD_SLOT_NONE, .stamp = ping->stamp};
	struct codec_iter it;

	if (!node || !can_send(self->machine, d->remote))
		return;
	codec_begin(&it, &pong, &node_net[d->remote]->keys, XBD_BLOCK_SIZE);
	transmit(node, d->address, it.header[0], NULL, 0);
}

void datagram_send(struct descriptor *d, const void *bytes, size_t len)
{
	on_step("send", types[((const struct xbd_hdr *)bytes)->type]);
	if (((const struct xbd_hdr *)bytes)->type == XBD_T_PING)
		answer_ping(d, bytes);
	transmit(d, d->remote, bytes, (const struct xbd_hdr *)bytes + 1,
		 len - sizeof(struct xbd_hdr));
}

uint64_t datagram_ready_at(const struct descriptor *d)
{
	return d->packets ? d->packets->at : NEVER;
}

ssize_t datagram_receive(struct descriptor *d, void *bytes, size_t len)
{
	struct packet *p = d->packets;

	d->packets = p->next;
	len = min_u64(len, p->len);
	memcpy(bytes, p->bytes, len);
	free(p);
	return len ? (ssize_t)len : fail_with(ECONNREFUSED);
}

static void receive_packets(void *owner)
{
	struct net *n = owner;

	while (datagram_ready_at(n->socket) <= world.now) {
		struct packet *p = n->socket->packets;
		struct xbd_msg m;

		n->socket->packets = p->next;
		if (p->len) {
			int verdict =
				codec_decode_checked(&m, p->bytes, p->len, &n->keys, n->side, true);

			m.from = p->from;
			if (verdict == XBD_V_ACCEPTED)
				n->ops.rx(n->ctx, &m);
		} else if (n->ops.host_alive) {
			n->ops.host_alive(n->ctx, p->from, p->idle_ns);
		}
		free(p);
	}
	if (n->ops.rx_end)
		n->ops.rx_end(n->ctx);
}

REPLACE(int, net_open, struct net **out, struct loop *l, const struct net_config *cfg,
	const struct net_ops *ops, void *ctx, char *why)
{
	struct net *n = *out = malloc(sizeof(*n));
	int fd = datagram_open();

	*n = (struct net){descriptor_find(fd),
			  loop_request_poll(l, fd, 0, receive_packets, n),
			  l,
			  *cfg->keys,
			  cfg->side,
			  *ops,
			  ctx};
	if (cfg->side == XBD_SIDE_STORE) {
		n->socket->address = self->machine;
		node_fd[self->machine] = fd;
		node_net[self->machine] = n;
	}
	return 0;
}

REPLACE(void, net_close, struct net *n)
{
	if (!n)
		return;
	loop_request_close(n->loop, n->poll);
	close(n->socket->fd);
	free(n);
}

static bool is_dropped(const struct machine *to, const struct xbd_send *s)
{
	return to->drops && !strcmp(to->drops, types[s->type]) &&
	       XBD_VER_EPOCH(s->ver) >= to->drops_from_epoch;
}

REPLACE(void, net_send, struct net *n, const uint32_t *peers, unsigned count,
	const struct xbd_send *s)
{
	struct codec_iter it;

	codec_begin(&it, s, &n->keys, XBD_BLOCK_SIZE);
	for (unsigned i = 0; i < count; i++) {
		process_step();
		if (is_dropped(&world.machine[MACHINE_OF(peers[i])], s))
			continue;
		for (uint32_t k = 0; k < it.nfrag; k++)
			transmit(n->socket, peers[i], it.header[k], it.body[k], it.len);
	}
}

REPLACE(void, net_ping, struct net *n, uint32_t peer)
{
	struct packet *p = peer < NODES_MAX && can_send(self->machine, peer)
				   ? enqueue(n->socket, peer, 0, 200 * NS_US)
				   : NULL;
	const struct descriptor *to = p ? find_socket(peer) : NULL;

	if (to)
		p->idle_ns =
			to->owner->paused_until > world.now ? world.now - to->owner->paused_at : 0;
}

REPLACE(bool, net_peer_addr, const struct net *n, uint32_t peer, struct sockaddr_storage *addr)
{
	memset(addr, 0, sizeof(*addr));
	*(struct sockaddr_in *)addr = (struct sockaddr_in){
		AF_INET, htons(XBD_PORT), {htonl(FIRST_IP + MACHINE_OF(peer))}};
	return peer != UINT32_MAX;
}

REPLACE(bool, net_describe_copy_target, const struct net *n, uint32_t source, uint32_t target,
	struct xbd_copy_target *out)
{
	*out = (struct xbd_copy_target){{(uint8_t)target}, htons(XBD_PORT), XBD_BLOCK_SIZE};
	return target < NODES_MAX;
}

REPLACE(void, net_get_info, const struct net *n, struct net_info *out)
{
	*out = (struct net_info){n->side, NET_LEVEL_UDP, "udp", .frag_len = XBD_BLOCK_SIZE};
	out->key[n->keys.use] = (struct net_key){true, true, n->keys.fingerprint[n->keys.use]};
}

REPLACE(void, net_get_pmtu, const struct net *n, uint32_t peer, struct net_pmtu *out)
{
	*out = (struct net_pmtu){XBD_BLOCK_SIZE};
}

REPLACE(void, net_get_counters, const struct net *n, struct net_counters *out)
{
	*out = (struct net_counters){0};
}

STUB(uint32_t, net_peer_add, datagram_address(addr), struct net *n, const struct sockaddr *addr,
     socklen_t len)
STUB(uint32_t, net_find_copy_target, to->addr[0], struct net *n, uint32_t owner,
     const struct xbd_copy_target *to)
STUB(void, net_ping_path, net_ping(n, peer), struct net *n, uint32_t peer)
STUB(void, net_peer_set_addresses, (void)0, struct net *n, uint32_t peer,
     const struct addresses *list, const struct xbd_uuid *store)
STUB(void, net_note_loss, (void)0, struct net *n, uint32_t peer)
STUB(void, net_note_load, (void)0, struct net *n, uint32_t peer, const struct path_load *load)
STUB(void, net_get_paths, (void)(*out = (struct net_paths){0}), const struct net *n, uint32_t peer,
     struct net_paths *out)
STUB(bool, net_peer_is_added, false, const struct net *n, uint32_t peer)
STUB(void, net_peer_release, (void)0, struct net *n, uint32_t peer)
STUB(void, net_peer_check_neighbor, (void)0, struct net *n, uint32_t peer)
STUB(void, net_flush, (void)0, struct net *n)
STUB(void, net_receive, (void)0, struct net *n)
STUB(void, net_raise_fence, (void)0, struct net *n, uint32_t shard, uint32_t epoch)
STUB(void, net_set_opening, (void)0, struct net *n, bool is_opening)
STUB(bool, net_has_work, false, const struct net *n)
STUB(uint64_t, net_backlog, 0, const struct net *n)
STUB(struct xbd_endpoint, net_remote_address, (struct xbd_endpoint){0}, const struct net *n,
     uint32_t peer)
STUB(int, net_set_places, 0, struct net *n, const struct net_place *rows, uint32_t count)
STUB(struct xbd_ackagg_op *, net_ackagg_table, NULL, const struct net *n)
STUB(uint8_t, net_ackagg_add_sender, XBD_SLOT_NONE, struct net *n, uint32_t peer)
STUB(unsigned, net_count_links, 1, const struct net *n)
