/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * nbd_memserver --unix PATH [--tcp-port N] [--size BYTES] [--read-only] [--fast] [--slow-release]
 *               [--fail-from BYTES --fail-to BYTES] [--mem BYTES]
 *               [--tls-certificates DIR | --tls-psk FILE] [--tls-verify-peer] [--tls-optional]
 *
 * NBD server with a backend in memory, for real clients. Completions come one turn later and in
 * random order, unless --fast. Prints "ready PORT", and its counters when it ends by SIGTERM. With
 * credentials for TLS, clients over TCP have to use it, unless --tls-optional.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <poll.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sys/io/loop_request.h"
#include "sys/io/patience.h"
#include "sys/io/signals.h"
#include "sys/io/unix.h"
#include "../../../engine/block/memory.h"
#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/server.h"

static struct loop loop;
static struct memory memory;
static struct nbd_server *server;
static struct blk blk;
static bool fast;

static void run_backend(void)
{
	memory_run(&memory, memory.n);
	memory_release(&memory);
}

/* --fast: outcomes are there when the server gathers the replies of the turn. */
static void end_turn(struct loop_hook *h)
{
	if (fast)
		run_backend();
	blk_run(&blk);
	nbd_server_run(server);
	if (nbd_server_is_drained(server))
		loop_stop(&loop);
	if (!fast)
		run_backend();
}

static bool has_work(struct loop_hook *h)
{
	return memory.n > 0 || nbd_server_has_work(server) || !blk_deadline(&blk);
}

static void on_signal(struct loop_signals *s, int signo)
{
	nbd_server_shutdown(server);
}

static void print_report(void *ctx, const char *text)
{
	printf("log: %s\n", text);
	fflush(stdout);
}

static void print_counters(void)
{
	const struct nbd_counters *n = nbd_server_counters(server);

#define X(name, text)                                                                              \
	if (n->name)                                                                               \
		printf("%s %llu\n", #name, (unsigned long long)n->name);
	NBD_COUNTERS(X)
#undef X
	printf("enters %llu\nturns %llu\n", (unsigned long long)loop.stats.enters,
	       (unsigned long long)loop.stats.turns);
}

struct options {
	struct nbd_server_config cfg;
	const char *unix_path;
	struct blk_config blk;
	struct sockaddr_storage addr;
	struct nbd_credentials_config tls;
	bool slow_release, tls_optional;
	uint64_t fail_from, fail_to;
};

static bool parse_options(struct options *o, int argc, char **argv)
{
	static const struct option options[] = {
		{"unix", 1, NULL, 'u'},		{"tcp-port", 1, NULL, 't'},
		{"size", 1, NULL, 's'},		{"read-only", 0, NULL, 'r'},
		{"fast", 0, NULL, 'f'},		{"mem", 1, NULL, 'm'},
		{"fail-from", 1, NULL, 'F'},	{"fail-to", 1, NULL, 'T'},
		{"slow-release", 0, NULL, 'l'}, {"tls-certificates", 1, NULL, 'c'},
		{"tls-psk", 1, NULL, 'p'},	{"tls-verify-peer", 0, NULL, 'v'},
		{"tls-optional", 0, NULL, 'o'}, {NULL, 0, NULL, 0}};
	struct sockaddr_in *in = (struct sockaddr_in *)&o->addr;
	int opt;

	while ((opt = getopt_long(argc, argv, "", options, NULL)) != -1) {
		uint64_t number = optarg ? strtoull(optarg, NULL, 0) : 0;

		switch (opt) {
		case 'u':
			o->unix_path = optarg;
			break;
		case 't':
			in->sin_port = htons((uint16_t)number);
			o->cfg.tcp = &o->addr;
			break;
		case 's':
			o->blk.size = number;
			break;
		case 'r':
			o->blk.read_only = true;
			break;
		case 'f':
			fast = true;
			break;
		case 'l':
			o->slow_release = true;
			break;
		case 'm':
			o->blk.mem_bytes = number;
			break;
		case 'c':
			o->tls.certificates = optarg;
			break;
		case 'p':
			o->tls.psk = optarg;
			break;
		case 'v':
			o->tls.verify_peer = true;
			break;
		case 'o':
			o->tls_optional = true;
			break;
		case 'F':
			o->fail_from = number;
			break;
		case 'T':
			o->fail_to = number;
			break;
		default:
			return false;
		}
	}
	return true;
}

static void take_clients(void *listener)
{
	for (int fd; (fd = accept4(*(int *)listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;)
		nbd_server_take(server, fd);
}

int main(int argc, char **argv)
{
	struct options o = {.cfg.export = {.name = "mem", .description = "memory for tests"},
			    .cfg.conns_max = 64,
			    .cfg.callbacks.report = print_report,
			    .blk = {.size = 64 << 20, .channels_max = 64, .now_ns = &loop.now_ns},
			    .addr.ss_family = AF_INET};
	struct loop_hook hook = {.fn = end_turn, .busy = has_work};
	struct loop_signals signals = {.fn = on_signal};
	struct loop_calls calls;
	char why[NBD_WHY];
	struct loop_request *poll = NULL;
	struct unix_file file = {0};
	unsigned tries = 0;
	int err, listener = -1;

	((struct sockaddr_in *)&o.addr)->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (!parse_options(&o, argc, argv))
		return 2;
	if (loop_init(&loop, 256, 16) || memory_init(&memory, o.blk.size, 65536) ||
	    memory_attach(&memory, &blk, o.blk) || loop_signals_start(&signals, &loop))
		return 1;
	memory.reorder = !fast;
	memory.slow_release = o.slow_release;
	memory.fail_from = o.fail_from;
	memory.fail_to = o.fail_to;
	memory.fail_res = -EIO;
	if ((o.tls.certificates || o.tls.psk) &&
	    nbd_credentials_open(&o.cfg.credentials, &o.tls, why)) {
		fprintf(stderr, "%s\n", why);
		return 1;
	}
	loop_calls_init(&calls, &loop);
	o.cfg.calls = &calls;
	o.cfg.tcp_tls = o.cfg.credentials && !o.tls_optional;
	do
		err = nbd_server_open(&server, &loop, &blk, &o.cfg, why);
	while (patience(err, &tries));
	if (!err && o.unix_path) {
		do
			listener = unix_listen(o.unix_path, NULL, &file, why);
		while (patience(listener, &tries));
		err = listener < 0 ? listener : fcntl(listener, F_SETFL, O_NONBLOCK);
		poll = err ? NULL
			   : loop_request_poll(&loop, listener, POLLERR, take_clients, &listener);
	}
	if (err) {
		fprintf(stderr, "%s\n", why);
		return 1;
	}
	nbd_server_accept(server);
	loop_hook_add(&loop, &hook);
	printf("ready %u\n", nbd_server_port(server));
	fflush(stdout);
	err = loop_run(&loop);
	print_counters();
	if (poll)
		loop_request_close(&loop, poll);
	unix_remove_file(&file);
	loop_hook_remove(&loop, &hook);
	while (!nbd_server_disconnect(server) && !loop_turn(&loop, true))
		;
	nbd_server_close(server);
	nbd_credentials_close(o.cfg.credentials);
	loop_calls_free(&calls);
	loop_signals_stop(&signals);
	loop_free(&loop);
	blk_free(&blk);
	memory_free(&memory);
	return err ? 1 : 0;
}
