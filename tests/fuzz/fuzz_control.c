/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes the control socket of an open volume whose nodes never reply. The input is one request, or
 * a JSON array of them.
 */
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "input.h"
#include "volume/private.h"

#define NODES	     3u
#define SOCKETS	     8u
#define HANDLERS_MAX 32u
#define INPUTS	     32u /* for one opening of the volume */

static struct loop loop;
static struct volume vol;
static struct xbd_conf conf;
static struct volume_node nodes[SOCKETS];
static struct sockaddr_un control = {AF_UNIX};

/* The volume may send only to sockets of this process. */
static void redirect_node(json_t *node)
{
	struct sockaddr_storage addr;
	char text[XBD_ADDR_TEXT];

	json_object_del(node, "more");
	if (text_addr(get_text(node, "addr"), 1, &addr, NULL, NULL, 0))
		return;
	addr = nodes[((const uint8_t *)&addr)[7] % SOCKETS].addr;
	text_addr_format((const struct sockaddr *)&addr, text, sizeof(text));
	json_object_set_new(node, "addr", json_string(text));
}

static json_t *handle(void *ctx, const json_t *request)
{
	json_auto_t *copy = json_deep_copy(request);
	json_t *reply;

	redirect_node(copy);
	redirect_node(json_object_get(copy, "node"));
	reply = admin_find_handler(volume_handlers, get_text(copy, "cmd"))->fn(&vol, copy);
	XBD_ASSERT(reply);
	return reply == admin_later ? json_object() : reply;
}

static void bind_node(struct volume_node *n)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	snprintf(n->name, sizeof(n->name), "node%d", (int)(n - nodes));
	XBD_ASSERT(!text_addr("127.0.0.1", 0, &n->addr, &n->addr_len, NULL, 0) &&
		   !bind(fd, (struct sockaddr *)&n->addr, n->addr_len) &&
		   !getsockname(fd, (struct sockaddr *)&n->addr, &n->addr_len));
}

static void set_up(void)
{
	static struct admin_handler handlers[HANDLERS_MAX];
	static struct admin *admin;

	log_open(LOG_EXPORT, "vol0", true);
	conf_defaults(&conf);
	snprintf(conf.meta, sizeof(conf.meta), "%s/meta", input_dir());
	XBD_ASSERT(!conf_set(&conf, "run_dir", input_dir(), NULL, 0) &&
		   !conf_set(&conf, "etcd.copy_dir", input_dir(), NULL, 0) &&
		   !conf_set(&conf, "key_file", input_file("0 none\n", 7), NULL, 0) &&
		   !conf_set(&conf, "export.listen", "127.0.0.1:0", NULL, 0) &&
		   !conf_set(&conf, "export.ops_max", "16", NULL, 0) &&
		   !conf_set(&conf, "export.transport", "udp", NULL, 0));
	for (unsigned i = 0; i < SOCKETS; i++)
		bind_node(&nodes[i]);
	for (unsigned i = 0; volume_handlers[i].cmd && i + 1 < HANDLERS_MAX; i++)
		handlers[i] = (struct admin_handler){volume_handlers[i].cmd, handle};
	snprintf(control.sun_path, sizeof(control.sun_path), "%s/control", input_dir());
	XBD_ASSERT(!loop_init(&loop, 256, 64));
	XBD_ASSERT(!admin_open(&admin, &loop, control.sun_path, handlers, NULL, NULL, 0));
}

static void ignore_log(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
}

static void reopen_volume(void)
{
	static const struct volume_ops ops = {ignore_log};
	static struct co_shard_config shard;
	struct meta_shard members = {1, {{"node0", {{1}}}, {"node1", {{2}}}, {"node2", {{3}}}}};
	const struct meta_volume v = {.gen = 1,
				      .size = 1 << 20,
				      .shard_blocks = 32768,
				      .replicas = NODES,
				      .nshards = 1,
				      .shards = &members};
	const struct volume_config cfg = {.conf = &conf,
					  .volume = "vol0",
					  .uuid = {{7}},
					  .size = 1 << 20,
					  .sector_size = 512,
					  .shard_blocks = 32768,
					  .nodes = nodes,
					  .nnodes = NODES,
					  .shards = &shard,
					  .nshards = 1,
					  .program = "fuzz",
					  .channels_max = 1,
					  .buffer_bytes = 64 << 20,
					  .no_admin = true};

	if (volume_is_open(&vol)) {
		volume_stop(&vol, 0);
		volume_close(&vol);
	}
	shard = (struct co_shard_config){.id = 1, .blocks = 256};
	for (unsigned i = 0; i < XBD_SLOTS; i++)
		shard.node[i] = i < NODES ? (uint8_t)i : XBD_SLOT_NONE;
	meta_shard_record(&v, 0, &shard.rec);
	memset(&vol, 0, sizeof(vol));
	XBD_ASSERT(!volume_open(&vol, &loop, &cfg, &ops, NULL));
	volume_start(&vol);
}

/* A line gets one line of JSON back, unless it is too long. */
static void call(const void *request, size_t size)
{
	static char reply[1 << 16];
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	json_auto_t *o = NULL;
	size_t len = 0;
	ssize_t n;

	XBD_ASSERT(!connect(fd, (struct sockaddr *)&control, sizeof(control)) &&
		   write(fd, request, size) == (ssize_t)size && write(fd, "\n", 1) == 1);
	while ((n = recv(fd, reply + len, sizeof(reply) - len, MSG_DONTWAIT)) > 0 ||
	       (n && errno == EAGAIN)) {
		len += n > 0 ? (size_t)n : 0;
		(void)loop_turn(&loop, false);
	}
	close(fd);
	o = json_loadb(reply, len, 0, NULL);
	XBD_ASSERT(json_is_object(o) || size >= ADMIN_REQUEST_MAX);
	volume_step(&vol);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_auto_t *input = json_loadb((const char *)data, size, 0, NULL);
	static unsigned inputs;

	if (size > 4 * ADMIN_REQUEST_MAX)
		return 0;
	if (!inputs)
		set_up();
	if (inputs++ % INPUTS == 0)
		reopen_volume();
	if (!json_is_array(input))
		call(data, size);
	FOR_ITEMS (request, input) {
		OWNED_TEXT *text = json_dumps(request, JSON_COMPACT | JSON_ENCODE_ANY);

		call(text, strlen(text));
	}
	return 0;
}
