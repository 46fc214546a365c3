/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/peers/peers.h"

#include <netdb.h>
#include <unistd.h>

#include "base/json_text.h"
#include "control/claim.h"
#include "control/query/nodes.h"
#include "sys/io/clock.h"

#define TIMEOUT_MS 3000u
#define ROUTE_MS   60000
#define FORGET_MS  600000 /* after a member was last listed */

void peers_open(struct peers *p, const struct xbd_conf *conf, const char *group, uint16_t port)
{
	uint64_t id = clock_now_ns() ^ (uint64_t)getpid() << 40;

	*p = (struct peers){.group = group, .port = port, .conf = *conf, .fd = -1};
	(void)xbd_random(&id, sizeof(id));
	text_hex_format((const uint8_t *)&id, sizeof(id), p->id);
	if (p->conf.etcd.timeout_ms > TIMEOUT_MS)
		p->conf.etcd.timeout_ms = TIMEOUT_MS;
	p->cl.conf = &p->conf;
	p->members = json_object();
	p->known = json_object();
}

static void disconnect(struct peers *p)
{
	cluster_close(&p->cl);
	free(p->published);
	p->published = NULL;
	p->is_joined = false;
}

void peers_close(struct peers *p)
{
	disconnect(p);
	json_decref(p->members);
	json_decref(p->known);
	if (p->fd >= 0)
		close(p->fd);
}

static bool find_source(const struct meta_node *n, char ip[XBD_ADDR_TEXT])
{
	struct sockaddr_storage addr;
	socklen_t len = sizeof(addr);
	bool is_found;
	int fd;

	node_address(n, &addr);
	fd = socket(addr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	is_found = !connect(fd, (struct sockaddr *)&addr, len) &&
		   !getsockname(fd, (struct sockaddr *)&addr, &len) &&
		   !getnameinfo((struct sockaddr *)&addr, len, ip, XBD_ADDR_TEXT, NULL, 0,
				NI_NUMERICHOST);
	close(fd);
	return is_found;
}

/* All hosts share the network of the nodes. */
static int find_ip(struct peers *p)
{
	AUTO(nodes) nodes = {0};
	int err = clock_now_ms() < p->route_ms ? 0 : nodes_load(&p->cl, &nodes);

	for (size_t i = 0; !err && i < nodes.n; i++)
		if (find_source(&nodes.node[i], p->ip)) {
			p->route_ms = clock_now_ms() + ROUTE_MS;
			break;
		}
	return err;
}

static int publish(struct peers *p, const json_t *about)
{
	json_auto_t *o = json_pack("{s:s, s:O*}", "address", p->address, "about", about);
	char name[XBD_NAME_MAX + 1], *text = json_dumps(o, JSON_COMPACT);
	int err = 0;

	if (!text)
		return cluster_fail_memory(&p->cl);
	snprintf(name, sizeof(name), "%s-%s", p->group, p->id);
	if (!p->published || strcmp(p->published, text)) {
		if (p->published)
			meta_unlock(p->cl.meta, name);
		err = cluster_result(&p->cl, meta_lock(p->cl.meta, name, text));
	}
	free(p->published);
	p->published = err ? NULL : text;
	if (err)
		free(text);
	return err;
}

static int list_members(struct peers *p)
{
	const size_t len = strlen(p->group);
	const int64_t now_ms = clock_now_ms();
	json_auto_t *locks = NULL;
	const char *name;
	json_t *o;
	void *next;
	char end[XBD_NAME_MAX + 2];
	int err;

	snprintf(end, sizeof(end), "%s.", p->group);
	err = claims_load_between(&p->cl, p->group, end, &locks);
	if (err)
		return err;
	json_object_clear(p->members);
	json_object_foreach(locks, name, o)
	{
		if (strncmp(name, p->group, len) || name[len] != '-' ||
		    !strcmp(name + len + 1, p->id))
			continue;
		json_object_set(p->members, name + len + 1, json_object_get(o, "about"));
		if (*get_text(o, "address"))
			json_object_set_new(p->known, get_text(o, "address"), json_integer(now_ms));
	}
	json_object_foreach_safe(p->known, next, name, o)
	{
		if (now_ms - json_integer_value(o) > FORGET_MS)
			json_object_del(p->known, name);
	}
	return 0;
}

/* The connection outlasts other errors: its lease may survive an election in etcd. */
static int renew(struct peers *p)
{
	int err = cluster_result(&p->cl, meta_renew_locks(p->cl.meta));

	if (err == -ENOLCK || (err && !meta_is_remote(p->cl.meta)))
		disconnect(p);
	p->is_joined &= !err;
	return err;
}

void peers_renew(struct peers *p)
{
	if (p->is_joined)
		(void)renew(p);
}

int peers_sync(struct peers *p, const json_t *about)
{
	int err = cluster_open(&p->cl, false) ?: renew(p);

	if (err == -ENOLCK || (!err && meta_has_moved(p->cl.meta))) {
		disconnect(p);
		err = cluster_open(&p->cl, false);
	}
	err = err ?: find_ip(p);
	peers_bind(p);
	err = err ?: list_members(p);
	err = err ?: publish(p, about);
	p->is_joined = !err;
	return err;
}
