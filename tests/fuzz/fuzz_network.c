/* SPDX-License-Identifier: BSD-2-Clause */
/* Fuzzes HTTP requests, the datagrams between hosts, and the replies of a mirror's other site. */
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "input.h"
#include "observe/metrics/http.h"
#include "observe/metrics/page_query.h"
#include "observe/notify/sharing.h"
#include "ops/mirror/peer.h"

#define DATAGRAM_TEXT_MAX 3000u

static void read_request(const char *request, size_t len)
{
	bool head;
	unsigned status = http_judge(request, len, &head);
	struct http_answer answer;
	struct http_target t;
	char text[HTTP_HEAD_MAX];

	XBD_ASSERT(status || len < HTTP_REQUEST_MAX);
	if (!status)
		return;
	answer = http_refuse(status);
	XBD_ASSERT(http_write_head(text, &answer) < sizeof(text));
	if (status != 200 && status != 404)
		return;
	t = http_find_target(request, len);
	XBD_ASSERT(http_may_see_page(t.host, false, "host1") == !strcasecmp(t.host, "host1"));
	(void)http_may_see_page(t.host, true, "[fd00::1]");
}

/* On a free port of loopback. */
static void open_peer(struct peers *p)
{
	struct xbd_conf conf;

	conf_defaults(&conf);
	snprintf(conf.key_file, sizeof(conf.key_file), "/dev/null");
	peers_open(p, &conf, "fuzz", 0);
	snprintf(p->ip, sizeof(p->ip), "127.0.0.1");
	peers_bind(p);
	XBD_ASSERT(p->fd >= 0);
	p->keys = (struct xbd_keyring){.key[1] = {{1, 2}}, .live = 2, .use = 1};
	p->has_keys = true;
}

static struct peers sender;

static void read_unsealed(struct peers *p, const uint8_t *data, size_t size)
{
	struct sockaddr_storage to;
	socklen_t len;

	XBD_ASSERT(!text_addr(p->address, 0, &to, &len, NULL, 0));
	(void)sendto(sender.fd, data, size, 0, (struct sockaddr *)&to, len);
	XBD_ASSERT(!peers_receive(p));
}

static void send_sealed(struct peers *p, const json_t *message)
{
	peers_send(&sender, p->address, message);
	XBD_ASSERT(poll(&(struct pollfd){p->fd, POLLIN}, 1, 9000) == 1);
}

static void read_datagrams(const uint8_t *data, size_t size)
{
	static struct notify_record told;
	static struct sharing notifier = {.told = &told, .self.id = "own"};
	static struct page_load page = {.sync_ms = INT64_MAX, .share_ms = INT64_MAX};
	json_auto_t *message = json_loadb((const char *)data, size, 0, NULL),
		    *volumes = json_array();
	json_auto_t *record = NULL;

	if (!sender.group) {
		open_peer(&sender);
		open_peer(&notifier.peers);
		open_peer(&page.peers);
		notifier.heard = json_object();
		page.remote = json_object();
	}
	read_unsealed(&page.peers, data, size);
	if (!json_is_object(message) ||
	    json_dumpb(message, NULL, 0, JSON_COMPACT) > DATAGRAM_TEXT_MAX)
		return;
	told = (struct notify_record){0};
	send_sealed(&notifier.peers, message);
	sharing_tick(&notifier);
	(void)sharing_is_sender(&notifier);
	record = notify_record_json(&told);
	XBD_ASSERT(record && !notify_record_merge(&told, record));
	send_sealed(&page.peers, message);
	page_share_volumes(&page, volumes);
	json_object_clear(notifier.heard);
	json_object_clear(page.remote);
}

static void read_mirror_reply(const uint8_t *data, size_t size)
{
	static struct cluster cl;
	static struct side side = {&cl};
	static struct catalog catalog;
	static struct peer p;
	int fd[2];

	if (size >= MIRROR_LINE_MAX - 2 || pipe(fd))
		return;
	/* The line must end, also after nothing but heartbeats. */
	XBD_ASSERT(write(fd[1], data, size) == (ssize_t)size && write(fd[1], "x\n", 2) == 2);
	p = (struct peer){.side = &side, .link.fd = fd[0]};
	close(fd[1]);
	cl.why[0] = 0;
	if (peer_await_reply(&p)) {
		XBD_ASSERT(*cl.why && !strpbrk(cl.why, "\n\033"));
	} else {
		XBD_ASSERT(p.role < XBD_ROLES && p.generation < UINT32_MAX);
		for (catalog.n = 0; catalog_add_page(&catalog, p.page);)
			XBD_ASSERT(catalog.n <= XBD_SNAPSHOTS_MAX);
	}
	close(fd[0]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	read_request((const char *)data, size < HTTP_REQUEST_MAX ? size : HTTP_REQUEST_MAX);
	read_datagrams(data, size);
	read_mirror_reply(data, size);
	return 0;
}
