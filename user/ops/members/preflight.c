/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/preflight.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <libgen.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/guard.h"
#include "control/meta/http.h"
#include "control/query/daemons.h"
#include "engine/store/disk.h"
#include "sys/io/clock.h"
#include "ops/host/content.h"
#include "ops/host/divide.h"
#include "ops/host/host.h"
#include "ops/members/prerequisites.h"
#include "sys/io/file.h"

#define DISK_MIN    (128u << 20)
#define UDP_WAIT_MS 2000
#define HEADERS_MAX 48	 /* IPv6 and UDP */
#define TLS_HELLO   0x16 /* the first byte of a handshake */

#define VM_NAT_ADDRESS "10.0.2.15" /* of every guest of QEMU's and VirtualBox's default network */

bool preflight_has_etcd(void)
{
	return !access("/usr/bin/etcd", X_OK) || !access("/usr/local/bin/etcd", X_OK);
}

int preflight_host(struct site *s, struct newcomer *n)
{
	char host[HOST_NAME_MAX + 1] = "";
	struct http *http;
	int err;

	if (geteuid())
		return site_fail(s, -EPERM, "run this as root");
	if (access("/run/systemd/system", F_OK))
		return site_fail(s, -ENOENT,
				 "systemd is not running: see \"Without systemd\" in xbd(7)");
	err = http_open(&http, &s->conf.etcd, -1, s->cl.why, sizeof(s->cl.why));
	if (err)
		return err;
	http_close(http);
	n->can_vote = preflight_has_etcd();
	err = prerequisites_check_uring(s);
	if (err || (n->can_vote && (err = prerequisites_check_etcd(s, ""))))
		return err;
	(void)gethostname(host, sizeof(host) - 1);
	host[strcspn(host, ".")] = 0;
	if (text_name(*s->conf.export.host ? s->conf.export.host : host, "host name", s->cl.why,
		      sizeof(s->cl.why)))
		return -EINVAL;
	snprintf(n->name, sizeof(n->name), "%.*s", XBD_NAME_MAX,
		 *s->conf.export.host ? s->conf.export.host : host);
	if (!strcmp(n->name, "localhost"))
		return site_fail(s, -EINVAL, "this host is named localhost: give it a unique name");
	return 0;
}

static int check_new_file(struct site *s, const struct newcomer *n, const char *path)
{
	char dir[PATH_MAX];
	struct statvfs fs;

	snprintf(dir, sizeof(dir), "%s", path);
	if (!strncmp(path, "/dev/", 5))
		return site_fail(s, -ENOENT, "no such device: %s; \"lsblk\" lists the disks", path);
	if (!n->file_size)
		return site_fail(s, -ENOENT, "%s does not exist; use --size to create a file",
				 path);
	if (statvfs(dirname(dir), &fs))
		return FILE_FAIL(s->cl.why, -errno, "create", path);
	if (n->file_size < DISK_MIN || n->file_size % XBD_BLOCK_SIZE)
		return site_fail(s, -EINVAL, "--size: must be a multiple of 4 KiB, and at least %s",
				 SIZE_TEXT(DISK_MIN));
	if (n->file_size / fs.f_frsize > fs.f_bfree)
		return site_fail(s, -XBD_EFILEFULL,
				 "cannot create %s: its file system has only %s free", path,
				 SIZE_TEXT(fs.f_bfree * fs.f_frsize));
	return 0;
}

/* A store of this cluster, or of none, is kept even with --force: the command may be a repeat. */
static int check_content(struct site *s, struct newcomer *n, unsigned i, int fd,
			 const struct xbd_uuid *cluster)
{
	const char *path = n->disks[i];
	off_t size = lseek(fd, 0, SEEK_END);
	struct content_label label;
	struct divided parts;
	struct stat st;
	char what[80];
	int found = content_find(fd, what, sizeof(what)), exclusive;

	if (found < 0)
		return FILE_FAIL(s->cl.why, found, "read", path);
	divide_list(path, &parts);
	if (parts.n)
		return site_fail(s, -ERR_UNSAFE,
				 "%s is divided among %u stores: give its partitions %s to %s "
				 "instead, or destroy them with \"wipefs --all %s\"",
				 path, parts.n, parts.path[0], parts.path[parts.n - 1], path);
	if (found == CONTENT_STORE) {
		if (!cluster || !content_read_label(path, &label) || uuid_zero(&label.cluster) ||
		    uuid_equal(&label.cluster, cluster))
			return 0;
		if (!n->force)
			return site_fail(s, -ERR_UNSAFE, PREFLIGHT_FOREIGN_STORE, path,
					 UUID_TEXT(&label.cluster));
	}
	if (GUARD(JOIN_DISK_EMPTY, found && !n->force))
		return site_fail(s, -ERR_UNSAFE,
				 "%s already contains %s; use --force to overwrite it and destroy "
				 "its data",
				 path, what);
	if (content_is_unfinished(path, n->file_size))
		size = (off_t)n->file_size;
	if (!size && !fstat(fd, &st) && S_ISBLK(st.st_mode))
		return site_fail(s, -XBD_ETOOSMALL, "%s " DISK_NO_CAPACITY, path);
	if (size < DISK_MIN)
		return site_fail(s, -XBD_ETOOSMALL, "%s is too small: a store needs at least %s",
				 path, SIZE_TEXT(DISK_MIN));
	exclusive = open(path, O_RDWR | O_EXCL | O_CLOEXEC);
	if (exclusive < 0 && errno == EBUSY)
		return site_fail(s, -EBUSY, "cannot use %s: it is mounted or in use", path);
	if (exclusive < 0)
		return FILE_FAIL(s->cl.why, -errno, "use", path);
	close(exclusive);
	n->overwrites[i] = found;
	return 0;
}

bool preflight_is_same_disk(const char *a, const char *b)
{
	struct stat x, y;

	if (stat(a, &x) || stat(b, &y))
		return !strcmp(a, b);
	return S_ISBLK(x.st_mode) ? x.st_rdev == y.st_rdev
				  : x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static int check_disk(struct site *s, struct newcomer *n, unsigned i,
		      const struct xbd_uuid *cluster)
{
	const char *path = n->disks[i];
	struct stat st;
	int fd, err;

	for (unsigned k = 0; k < i; k++)
		if (GUARD(JOIN_DISKS_DISTINCT, preflight_is_same_disk(n->disks[k], path)))
			return site_fail(s, -EINVAL, "%s and %s are the same disk", n->disks[k],
					 path);
	if (stat(path, &st) && errno == ENOENT)
		return check_new_file(s, n, path);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0)
		return FILE_FAIL(s->cl.why, -errno, "open", path);
	if (fstat(fd, &st) || (!S_ISBLK(st.st_mode) && !S_ISREG(st.st_mode)))
		err = site_fail(s, -EINVAL, "%s is neither a block device nor a file", path);
	else
		err = check_content(s, n, i, fd, cluster);
	close(fd);
	return err;
}

int preflight_disks(struct site *s, struct newcomer *n, const struct xbd_uuid *cluster)
{
	int err = 0;

	XBD_ASSERT(n->ndisks <= NEWCOMER_DISKS_MAX);
	for (unsigned i = 0; i < n->ndisks && !err; i++)
		err = check_disk(s, n, i, cluster);
	return err;
}

enum address_kind { ADDRESS_NAT, ADDRESS_PUBLIC, ADDRESS_PRIVATE }; /* the worst first */

static enum address_kind classify_address(const char *text)
{
	uint8_t b[sizeof(struct in6_addr)];

	if (!strcmp(text, VM_NAT_ADDRESS))
		return ADDRESS_NAT;
	if (inet_pton(AF_INET6, text, b) == 1)
		return (b[0] & 0xfe) == 0xfc ? ADDRESS_PRIVATE : ADDRESS_PUBLIC;
	if (inet_pton(AF_INET, text, b) == 1 &&
	    (b[0] == 10 || (b[0] == 172 && (b[1] & 0xf0) == 16) || (b[0] == 192 && b[1] == 168) ||
	     (b[0] == 198 && (b[1] & 0xfe) == 18)))
		return ADDRESS_PRIVATE;
	return ADDRESS_PUBLIC;
}

/* One host cannot know which network the others share, so a guess is reported. */
static void note_choice(struct site *s, const struct inventory *inv,
			const struct server_address *chosen)
{
	static const char *const words[] = {", which is a VM's NAT address",
					    ", which is no private address", ""};
	enum address_kind kind = classify_address(chosen->text);
	char others[CLUSTER_WHY_MAX / 2] = "";

	for (const struct server_address *a = inv->address; a < inv->address + inv->addresses; a++)
		if (a != chosen)
			snprintf(others + strlen(others), sizeof(others) - strlen(others), "%s%s",
				 *others ? ", " : "; this host also has ", a->text);
	if (*others || kind != ADDRESS_PRIVATE)
		cluster_note(&s->cl,
			     "the cluster uses %s%s%s. To choose another, run \"xbd cluster "
			     "readdress --listen ADDRESS\" before other hosts join",
			     chosen->text, words[kind], others);
}

int preflight_choose_address(struct site *s, struct newcomer *n)
{
	const struct server_address *best = NULL;
	struct inventory inv = {0};
	uint64_t best_speed = 0;

	inventory_read_cards(&inv, "");
	inventory_read_addresses(&inv, s->conf.node.listen);
	for (size_t i = 0; i < inv.addresses; i++) {
		const struct server_address *a = &inv.address[i];
		uint64_t speed = 0;

		for (uint32_t k = 0; k < a->cards; k++)
			speed += inv.card[a->card[k]].speed;
		if (!best || speed > best_speed ||
		    (speed == best_speed &&
		     classify_address(a->text) > classify_address(best->text))) {
			best = a;
			best_speed = speed;
		}
	}
	if (best)
		snprintf(n->address, sizeof(n->address), "%.*s", INET6_ADDRSTRLEN - 1, best->text);
	if (best && !*s->conf.node.listen)
		note_choice(s, &inv, best);
	inventory_free(&inv);
	return *n->address ? 0 : site_fail(s, -EINVAL, "this host has no address: use --listen");
}

bool preflight_runs_node(struct site *s)
{
	struct reports daemons;
	bool found = false;

	(void)daemons_query(&daemons, s->conf.run_dir, NULL, "status");
	FOR_EACH (d, daemons)
		found |= !d->export;
	reports_free(&daemons);
	return found;
}

static int explain_port(struct site *s, const struct newcomer *n, const char *kind, unsigned port,
			int err)
{
	if (err == -EADDRNOTAVAIL)
		return site_fail(s, -EINVAL, "this host does not have the address %s", n->address);
	return site_fail(s, err == -EADDRINUSE ? -EBUSY : system_error(err),
			 "cannot use %s port %u of %s: %s%s", kind, port, n->address,
			 strerror(-err),
			 err == -EADDRINUSE ? "; \"ss -lntup\" shows the program" : "");
}

int ports_hold(struct site *s, const struct newcomer *n, struct ports_held *p)
{
	bool is_member = site_exists();

	*p = (struct ports_held){{-1, -1, -1}, -1};
	for (uint16_t port = PORT_PEER; port <= PORT_AGENT; port++) {
		const char *unit = port == PORT_AGENT ? UNIT_AGENT : UNIT_ETCD;
		int fd;

		/* Its units also run after a damaged roster was moved away. */
		if ((is_member || !access(SITE_HOST_PEM, F_OK)) &&
		    !SYSTEMCTL(s, "is-enabled", unit))
			continue;
		fd = socket_listen(SOCK_STREAM, n->address, port);
		if (fd < 0)
			return explain_port(s, n, "TCP", port, fd);
		p->tcp[port - PORT_PEER] = fd;
	}
	if (n->role == ROLE_CLIENT || is_member || preflight_runs_node(s))
		return 0;
	p->udp = socket_listen(SOCK_DGRAM, n->address, XBD_PORT);
	return p->udp < 0 ? explain_port(s, n, "UDP", XBD_PORT, p->udp) : 0;
}

void ports_release(struct ports_held *p)
{
	for (size_t i = 0; i < sizeof(p->tcp) / sizeof(p->tcp[0]); i++)
		if (p->tcp[i] >= 0)
			close(p->tcp[i]);
	if (p->udp >= 0)
		close(p->udp);
}

int ports_check_udp(struct site *s, const struct ports_held *p, const char *from, unsigned mtu)
{
	struct pollfd wait = {.fd = p->udp, .events = POLLIN};
	int64_t end_ms = clock_now_ms() + UDP_WAIT_MS, left_ms;
	bool has_any = false;

	if (p->udp < 0)
		return 0;
	while ((left_ms = end_ms - clock_now_ms()) > 0 && poll(&wait, 1, (int)left_ms) > 0) {
		ssize_t len = recv(p->udp, NULL, 0, MSG_TRUNC);

		if (len > 0 && len + HEADERS_MAX >= mtu)
			return 0;
		has_any |= len > 0;
	}
	if (has_any)
		return site_fail(s, -EMSGSIZE,
				 "packets of %u bytes from %s do not arrive, though small ones do: "
				 "raise the MTU of the switches, or add --any-mtu",
				 mtu, from);
	return site_fail(s, -ECONNREFUSED,
			 "packets from %s to UDP port %u do not arrive: open it between all hosts",
			 from, XBD_PORT);
}

/* A port scan or a monitor's bare connection does not count. */
static bool receive_call(int fd, bool is_tcp, char from[INET6_ADDRSTRLEN])
{
	struct sockaddr_storage addr;
	struct sockaddr *sa = (struct sockaddr *)&addr;
	socklen_t len = sizeof(addr);
	uint8_t first = 0;

	if (!is_tcp) {
		(void)recvfrom(fd, &first, 1, MSG_DONTWAIT, sa, &len);
	} else if ((fd = accept4(fd, sa, &len, SOCK_CLOEXEC)) >= 0) {
		(void)recv(fd, &first, 1, MSG_DONTWAIT);
		close(fd);
	}
	return first == (is_tcp ? TLS_HELLO : XBD_MAGIC) &&
	       !getnameinfo(sa, len, from, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST);
}

bool ports_await_caller(const struct ports_held *p, const char *own, unsigned timeout_ms,
			char from[INET6_ADDRSTRLEN])
{
	enum { TCP = sizeof(p->tcp) / sizeof(p->tcp[0]) };
	struct pollfd wait[TCP + 1] = {[TCP] = {.fd = p->udp, .events = POLLIN}};
	int64_t end_ms = clock_now_ms() + timeout_ms, left_ms;
	const int defer_s = (int)(timeout_ms / 1000 + 1);

	for (unsigned i = 0; i < TCP; i++) {
		wait[i] = (struct pollfd){.fd = p->tcp[i], .events = POLLIN};
		(void)setsockopt(p->tcp[i], IPPROTO_TCP, TCP_DEFER_ACCEPT, &defer_s,
				 sizeof(defer_s));
	}
	while ((left_ms = end_ms - clock_now_ms()) > 0) {
		int ready = poll(wait, TCP + 1, (int)left_ms);

		for (unsigned i = 0; ready > 0 && i <= TCP; i++)
			if (wait[i].revents && receive_call(wait[i].fd, i < TCP, from) &&
			    strcmp(from, own))
				return true;
	}
	return false;
}
