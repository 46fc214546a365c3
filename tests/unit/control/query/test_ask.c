/* SPDX-License-Identifier: BSD-2-Clause */
/* A node that is silent is only said to have other keys if it has. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "control/query/ask.h"
#include "sys/keys/keys.h"

static char path[] = "/tmp/xbd-ask.XXXXXX";
static struct keys_file ours;

/* Answers KEYS as a daemon does, and nothing else: one that is not ready yet. */
static void serve(int fd, struct xbd_keyring *kr)
{
	uint8_t pkt[XBD_PACKET_MAX];
	struct sockaddr_storage from;
	struct xbd_keys keys = {0};
	struct codec_iter it;
	const uint8_t *body;
	struct xbd_msg m;
	struct xbd_hdr h;
	uint32_t len;

	for (;;) {
		socklen_t from_len = sizeof(from);
		ssize_t n = recvfrom(fd, pkt, sizeof(pkt), 0, (struct sockaddr *)&from, &from_len);
		bool known;

		if (n < 0 ||
		    codec_decode(&m, pkt, (size_t)n, kr, XBD_SIDE_STORE) != XBD_V_ACCEPTED ||
		    m.h.type != XBD_T_KEYS)
			continue;
		known = kr->live >> m.h.key & 1;
		kr->use = m.h.key;
		codec_begin(&it,
			    &(struct xbd_send){.type = XBD_T_KEYS_R,
					       .sender = XBD_SLOT_NONE,
					       .status = known ? XBD_S_OK : XBD_S_INVALID,
					       .shard = m.h.shard,
					       .ver = m.h.ver,
					       .stamp = m.h.stamp,
					       .body = known ? &keys : NULL,
					       .body_len = known ? sizeof(keys) : 0},
			    kr, XBD_FRAG_MIN);
		while (codec_next(&it, &h, &body, &len)) {
			memcpy(pkt, &h, sizeof(h));
			if (len)
				memcpy(pkt + sizeof(h), body, len);
			sendto(fd, pkt, sizeof(h) + len, 0, (struct sockaddr *)&from, from_len);
		}
	}
}

/* What is said of a silent node that has these keys. */
static struct wire_call ask(const struct keys_file *theirs)
{
	struct wire_call call = {.send.type = XBD_T_INFO, .answer = XBD_T_INFO_R};
	socklen_t len = sizeof(call.addr);
	int fd = socket(AF_INET, SOCK_DGRAM, 0);
	struct xbd_keyring kr;
	static struct xbd_conf conf;
	static struct cluster cl = {.conf = &conf};
	pid_t pid;

	assert_int_equal(text_addr("127.0.0.1:0", 0, &call.addr, &len, NULL, 0), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&call.addr, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&call.addr, &len), 0);
	assert_int_equal(keys_ring(theirs, &kr), 0);
	pid = fork();
	assert_true(pid >= 0);
	if (!pid)
		serve(fd, &kr);
	close(fd);
	snprintf(conf.key_file, sizeof(conf.key_file), "%s", path);
	ask_run(&cl, &call, 1, 60);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	return call;
}

static void a_silent_node_with_our_keys_is_late(void **state)
{
	struct wire_call call = ask(&ours);

	assert_int_equal(call.err, -ETIMEDOUT);
	assert_ptr_equal(call.why, ask_late);
}

static void a_silent_node_with_other_keys_is_told_from_it(void **state)
{
	struct keys_file theirs = ours, none = {.n = 1};
	struct wire_call call;

	theirs.line[0].secret[0] ^= 1;
	call = ask(&theirs);
	assert_int_equal(call.err, -EKEYREJECTED);
	assert_non_null(strstr(call.why, "has different keys than this machine"));
	call = ask(&none);
	assert_int_equal(call.err, -EKEYREJECTED);
	assert_non_null(strstr(call.why, "has no key"));
}

static void an_unresponsive_node_gets_only_the_first_batch(void **state)
{
	static struct wire_call calls[3 * WIRE_CALLS_MAX];
	static struct xbd_conf conf;
	static struct cluster cl = {.conf = &conf};
	int fd = socket(AF_INET, SOCK_DGRAM, 0);
	struct sockaddr_storage addr = {0};
	socklen_t len;

	assert_int_equal(text_addr("127.0.0.1:0", 0, &addr, &len, NULL, 0), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&addr, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&addr, &len), 0);
	snprintf(conf.key_file, sizeof(conf.key_file), "%s", path);
	for (unsigned i = 0; i < 3 * WIRE_CALLS_MAX; i++)
		calls[i] = (struct wire_call){.addr = addr, .send.type = XBD_T_INFO};
	ask_quickly(&cl, calls, sizeof(calls) / sizeof(*calls));
	for (unsigned i = 0; i < 3 * WIRE_CALLS_MAX; i++) {
		assert_int_equal(calls[i].err, -ETIMEDOUT);
		assert_int_equal(calls[i].sends > 0, i < WIRE_CALLS_MAX);
	}
	close(fd);
}

static void a_stopped_query_waits_for_no_node(void **state)
{
	struct wire_call call = {.send.type = XBD_T_INFO};
	int fd = socket(AF_INET, SOCK_DGRAM, 0), stop_fd = eventfd(1, 0);
	static struct xbd_conf conf;
	struct cluster cl = {.conf = &conf, .stop_fd = &stop_fd};
	socklen_t len;

	assert_int_equal(text_addr("127.0.0.1:0", 0, &call.addr, &len, NULL, 0), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&call.addr, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&call.addr, &len), 0);
	snprintf(conf.key_file, sizeof(conf.key_file), "%s", path);
	ask_run(&cl, &call, 1, WIRE_TIMEOUT_MS);
	assert_int_equal(call.err, -ETIMEDOUT);
	assert_int_equal(call.sends, 0);
	close(stop_fd);
	close(fd);
}

static int make_keys(void **state)
{
	int fd = mkstemp(path);

	ours.n = 1;
	close(fd);
	return fd < 0 || keys_line_new(&ours.line[0], 1) || keys_write(path, &ours, true, NULL, 0);
}

static int remove_keys(void **state)
{
	return unlink(path);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_unresponsive_node_gets_only_the_first_batch),
		cmocka_unit_test(a_stopped_query_waits_for_no_node),
		cmocka_unit_test(a_silent_node_with_our_keys_is_late),
		cmocka_unit_test(a_silent_node_with_other_keys_is_told_from_it),
	};

	return cmocka_run_group_tests(tests, make_keys, remove_keys) != 0;
}
