/* SPDX-License-Identifier: BSD-2-Clause */
/* The portal's task and its listening sockets. A cluster without clients has no open port. */
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <unistd.h>

#include "base/bits.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "control/meta/holder.h"
#include "serve/service/private.h"
#include "serve/service/publications.h"
#include "sys/io/clock.h"

#define TICK_NS		(250 * NS_MS)
#define CHECK_NS	(2 * NS_S) /* for new addresses, and for a port that was in use */
#define FAREWELL_MS	3600000u   /* so that the last client learns that it was removed */
#define CACHE_NS	(2 * NS_S) /* after its start, the cached copy is used only this late */
#define ADDRESSES_MAX	8u
#define ACCEPTS_PER_RUN 32u
#define BACKLOG		1024

static bool is_on(const struct portal *p)
{
	const json_t *record = publications_record(p->published);

	return json_array_size(json_object_get(record, "clients")) ||
	       clock_read_ns(CLOCK_REALTIME) / NS_MS < meta_clients_serial(record) + FAREWELL_MS;
}

static bool has_nbd_client(const struct portal *p)
{
	const json_t *clients = json_object_get(publications_record(p->published), "clients");

	FOR_ITEMS (client, clients)
		if (parcel_flag(client, "nbd"))
			return true;
	return false;
}

static unsigned count_prefix_bits(const struct sockaddr *mask)
{
	const struct in6_addr *six = &((const struct sockaddr_in6 *)mask)->sin6_addr;
	unsigned bits = 0;

	if (mask->sa_family == AF_INET)
		return count_bits(((const struct sockaddr_in *)mask)->sin_addr.s_addr);
	for (size_t i = 0; i < sizeof(six->s6_addr); i++)
		bits += count_bits(six->s6_addr[i]);
	return bits;
}

static bool is_usable(const struct ifaddrs *i, const struct nets *chosen)
{
	const struct sockaddr *a = i->ifa_addr;

	if (!a || !i->ifa_netmask || !(i->ifa_flags & IFF_UP) ||
	    (a->sa_family != AF_INET && a->sa_family != AF_INET6))
		return false;
	if (chosen->n)
		return nets_have(chosen, a);
	return !(i->ifa_flags & IFF_LOOPBACK) &&
	       (a->sa_family == AF_INET ||
		!IN6_IS_ADDR_LINKLOCAL(&((const struct sockaddr_in6 *)a)->sin6_addr));
}

/* With the setting, there is one at most. */
static json_t *list_addresses(const char *setting)
{
	json_t *list = json_array();
	struct ifaddrs *all = NULL;
	struct sockaddr_storage one;
	char text[NBD_HOST_TEXT];
	struct nets chosen = {0};

	if (!text_addr(setting, NVME_PORT, &one, NULL, NULL, 0)) {
		nbd_address_format(&one, text);
		json_array_append_new(list, json_string(text));
		return list;
	}
	(void)nets_parse(setting, &chosen, NULL, 0);
	(void)getifaddrs(&all);
	for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
		if (json_array_size(list) == (chosen.n ? 1 : ADDRESSES_MAX) ||
		    !is_usable(i, &chosen))
			continue;
		nbd_address_format((const struct sockaddr_storage *)i->ifa_addr, text);
		json_array_append_new(
			list, json_sprintf("%s/%u", text, count_prefix_bits(i->ifa_netmask)));
	}
	if (all)
		freeifaddrs(all);
	return list;
}

static void close_socket(struct service *s, struct portal_socket *k)
{
	if (!k->poll)
		return;
	loop_request_close(&s->daemon->loop, k->poll);
	close(k->fd);
	*k = (struct portal_socket){0};
}

static void note_readable(void *socket)
{
	struct portal_socket *k = socket;

	k->is_readable = true;
	loop_task_wake(&k->portal->task);
}

/* A descriptor, or a negative errno. */
static int listen_on(const char *address, uint16_t port)
{
	struct sockaddr_storage at;
	socklen_t len;
	int err = text_addr(address, port, &at, &len, NULL, 0);
	int fd = err ? -1 : socket(at.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return err ?: -errno;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
	if (!bind(fd, (const struct sockaddr *)&at, len) && !listen(fd, BACKLOG))
		return fd;
	err = -errno;
	close(fd);
	return err;
}

/* address: "" = all. */
static void open_socket(struct service *s, enum portal_port port, const char *address)
{
	const uint16_t numbers[] = {NVME_PORT, NVME_DISCOVERY_PORT,
				    (uint16_t)s->conf.export.portal_nbd_port};
	struct portal *p = &s->portal;
	struct portal_socket *k = &p->socket[port];
	int fd = listen_on(*address ? address : "::", numbers[port]);

	if (fd == -EAFNOSUPPORT && !*address)
		fd = listen_on("0.0.0.0", numbers[port]);
	if (fd < 0) {
		snprintf(p->why, sizeof(p->why), "cannot listen on TCP port %u%s%s: %s",
			 numbers[port], *address ? " of " : "", address, strerror(-fd));
		return;
	}
	*k = (struct portal_socket){.portal = p, .fd = fd};
	k->poll = loop_request_poll(&s->daemon->loop, fd, POLLHUP | POLLERR, note_readable, k);
	if (!k->poll)
		close(fd);
}

static void check_sockets(struct service *s)
{
	const char *setting = s->conf.export.portal;
	struct portal *p = &s->portal;
	json_auto_t *addresses = is_on(p) ? list_addresses(setting) : NULL;
	const char *first = json_string_value(json_array_get(addresses, 0)) ?: "";
	char address[NBD_HOST_TEXT], before[sizeof(p->why)];

	snprintf(address, sizeof(address), "%.*s", *setting ? (int)strcspn(first, "/") : 0, first);
	memcpy(before, p->why, sizeof(before));
	snprintf(p->why, sizeof(p->why), "%s%s", addresses && !*first ? "it has no address" : "",
		 addresses && !*first && *setting ? " in export.portal" : "");
	for (enum portal_port port = 0; port < PORTAL_PORTS; port++) {
		bool is_wanted = *first && (port != PORTAL_NBD || has_nbd_client(p));

		if (!is_wanted || strcmp(address, p->address))
			close_socket(s, &p->socket[port]);
		if (is_wanted && !p->socket[port].poll)
			open_socket(s, port, address);
	}
	memcpy(p->address, address, sizeof(address));
	if (!p->socket[PORTAL_NVME].poll || !p->socket[PORTAL_DISCOVERY].poll)
		json_array_clear(addresses);
	if (*p->why && strcmp(p->why, before))
		log_warn("portal: %s", p->why);
	p->has_news |= strcmp(p->why, before) || !json_equal(addresses, p->addresses);
	json_decref(p->addresses);
	p->addresses = json_incref(addresses);
}

static void accept_clients(struct service *s, enum portal_port port)
{
	struct portal_socket *k = &s->portal.socket[port];

	for (unsigned n = 0; n < ACCEPTS_PER_RUN; n++) {
		int fd = accept4(k->fd, NULL, NULL, SOCK_CLOEXEC);

		if (fd < 0) { /* without descriptors, the next run tries again */
			k->is_readable = errno != EAGAIN;
			return;
		}
		visitors_accept(s, port, fd);
	}
	loop_task_wake(&s->portal.task);
}

static void run_portal(struct loop_task *t)
{
	struct service *s = container_of(t, struct service, portal.task);
	struct portal *p = &s->portal;

	if (s->daemon->stopping)
		return;
	p->opens_at = p->opens_at ?: service_now(s) + CACHE_NS;
	/* A client may have been revoked or replaced while this host was down. */
	if (GUARD(PORTAL_AWAITS_METADATA,
		  service_now(s) < p->opens_at && !parcel_flag(p->published, "current"))) {
		loop_task_wake_at(t, p->opens_at);
		return;
	}
	p->opens_at = min_u64(p->opens_at, service_now(s));
	if (service_now(s) >= p->check_at) {
		p->check_at = service_now(s) + CHECK_NS;
		check_sockets(s);
		grants_forget_returned(s);
	}
	visitors_run(s);
	for (enum portal_port port = 0; port < PORTAL_PORTS; port++)
		if (p->socket[port].is_readable)
			accept_clients(s, port);
	grants_report(s, p->addresses);
	if (p->addresses || p->report || p->nvisitors)
		loop_task_wake_at(t, service_now(s) + TICK_NS);
}

bool portal_serves(const struct service *s, const struct offer *o)
{
	return o && json_object_size(o->grants.clients) && json_array_size(s->portal.addresses) &&
	       !*s->portal.why;
}

void portal_init(struct service *s)
{
	struct portal *p = &s->portal;

	loop_task_init(&p->task, s->tasks, run_portal);
	list_init(&p->visitors);
	p->refusals = json_object();
	p->machines = json_object();
}

void portal_close(struct service *s)
{
	for (enum portal_port port = 0; port < PORTAL_PORTS; port++)
		close_socket(s, &s->portal.socket[port]);
	visitors_close(s);
}

void portal_free(struct service *s)
{
	struct portal *p = &s->portal;

	loop_task_cancel(&p->task);
	lock_holder_free(p->holder);
	json_decref(p->published);
	json_decref(p->addresses);
	json_decref(p->refusals);
	json_decref(p->machines);
	json_decref(p->report);
}
