/* SPDX-License-Identifier: BSD-2-Clause */
/* Settings about NBD clients: what cannot work is refused with the cause and the remedy. */
#include <grp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "serve/export/client_access.h"
#include "serve/export/frontend.h"
#include "serve/frontend/nbd/psk.h"
#include "serve/frontend/nbd/server.h"

static struct xbd_conf conf;
static struct client_access clients;
static struct unix_access unix_access;
static char dir[] = "/tmp/xbd-clients-XXXXXX", path[64], why[CONF_WHY_MAX];

static int setup(void **state)
{
	snprintf(dir, sizeof(dir), "/tmp/xbd-clients-XXXXXX");
	conf_defaults(&conf);
	why[0] = 0;
	if (!mkdtemp(dir))
		return -1;
	snprintf(path, sizeof(path), "%s/keys.psk", dir);
	return 0;
}

static int teardown(void **state)
{
	client_access_free(&clients);
	unlink(path);
	return rmdir(dir);
}

static void set_option(const char *key, const char *value)
{
	if (conf_set(&conf, key, value, why, sizeof(why)))
		fail_msg("%s", why);
}

static void set_psk(const char *text, mode_t mode)
{
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	fputs(text, f);
	fclose(f);
	assert_int_equal(chmod(path, mode), 0);
	set_option("export.tls_psk", path);
}

/* Settings for a server at `tcp`, or at a socket in `dir` if that is NULL. */
static int plan_clients(const char *tcp)
{
	struct sockaddr_storage addr;
	char socket[80];

	snprintf(socket, sizeof(socket), "%s/sock", dir);
	client_access_free(&clients);
	if (tcp) {
		set_option("export.tcp", tcp);
		assert_int_equal(text_addr(tcp, 10809, &addr, NULL, why, sizeof(why)), 0);
	}
	return client_access_plan_unix(&unix_access, &conf.export, tcp ? NULL : socket, why,
				       sizeof(why))
		       ?: client_access_plan(&clients, &conf.export, tcp ? &addr : NULL, why,
					     sizeof(why));
}

static void expect_refusal(const char *tcp, const char *what)
{
	assert_true(plan_clients(tcp) < 0);
	if (!strstr(why, what))
		fail_msg("wanted \"%s\", got \"%s\"", what, why);
}

static void other_machines_need_tls_or_an_explicit_word(void **state)
{
	assert_int_equal(plan_clients("127.0.0.1"), 0);
	assert_int_equal(plan_clients("[::1]:10809"), 0);
	expect_refusal("10.0.0.1", "--tls-certificates");
	expect_refusal("0.0.0.0:10809", "--tcp-without-tls");
	expect_refusal("[::]:10809", "open to other machines");
	set_option("export.tcp_without_tls", "true");
	assert_int_equal(plan_clients("10.0.0.1"), 0);
	set_option("export.tcp_without_tls", "false");
	set_psk("web1:00112233\n", 0600);
	assert_int_equal(plan_clients("10.0.0.1"), 0);
	assert_true(clients.tls_required);
	set_option("export.tls", "on");
	expect_refusal("10.0.0.1", "need not use TLS");
	assert_int_equal(plan_clients("127.0.0.1"), 0);
	assert_false(clients.tls_required);
	set_option("export.tls", "off");
	expect_refusal("10.0.0.1", "without TLS");
}

static void credentials_that_do_not_fit_are_refused(void **state)
{
	set_option("export.tls", "require");
	expect_refusal("127.0.0.1", "tls_certificates (a directory) or tls_psk (a file)");
	set_psk("web1:00112233\n", 0644);
	expect_refusal("127.0.0.1", "chmod 600");
	set_psk("web1:0011223\n", 0600);
	expect_refusal("127.0.0.1", "keys.psk:1: the key");
	set_psk("", 0600);
	expect_refusal("127.0.0.1", "psktool");
	set_option("export.tls_certificates", dir);
	expect_refusal("127.0.0.1", "mutually exclusive");
	set_option("export.tls_psk", "");
	expect_refusal("127.0.0.1", "server-cert.pem: No such file");
}

static void a_group_that_cannot_connect_is_refused(void **state)
{
	char name[64];

	set_option("export.unix_group", "no-such-group");
	expect_refusal(NULL, "there is no group \"no-such-group\"");
	snprintf(name, sizeof(name), "%u", getegid());
	set_option("export.unix_group", name);
	assert_int_equal(chmod(dir, 0700), 0);
	expect_refusal(NULL, "is not accessible to them: chmod o+x /tmp/xbd-clients-");
	assert_int_equal(chmod(dir, 0710), 0);
	assert_int_equal(plan_clients(NULL), 0);
	assert_int_equal(unix_access.group, getegid());
	set_option("export.unix_mode", "0600");
	expect_refusal(NULL, "denies access to the members of unix_group");
	expect_refusal("127.0.0.1", "there is no Unix socket");
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

static void an_edited_psk_file_has_the_same_keys(void **state)
{
	char text[] = "\xef\xbb\xbf"
		      "a:01 \r\n b : 02\t\rc :03\nc:04\n #64:05\n",
	     cause[NBD_WHY];
	static const uint8_t keys[] = {1, 2, 4, 5};
	struct nbd_psk psk;

	assert_int_equal(nbd_psk_parse(&psk, "keys.psk", text, cause), 0);
	for (size_t i = 0; i < sizeof(keys); i++) {
		const struct nbd_psk_user *u = nbd_psk_find(&psk, (char[]){(char)('a' + i), 0});

		assert_non_null(u);
		assert_int_equal(u->len, 1);
		assert_int_equal(u->key[0], keys[i]);
	}
	assert_null(nbd_psk_find(&psk, ""));
	nbd_psk_free(&psk);
}

static int prepare_clients(const struct frontend_args *args)
{
	char text[CLIENT_ACCESS_WHY] = "";
	int err;

	client_access_free(&clients);
	clients = (struct client_access){0};
	assert_int_equal(client_access_prepare(&clients, args, NULL, text), -EINPROGRESS);
	while ((err = client_access_prepare(&clients, args, NULL, text)) == -EINPROGRESS)
		assert_int_equal(loop_receive(args->loop, true), 0);
	snprintf(why, sizeof(why), "%s", text);
	return err ?: client_access_prepare(&clients, args, NULL, text);
}

static void tls_files_are_read_beside_the_loop(void **state)
{
	struct loop_calls calls;
	struct loop loop;
	const struct frontend_args args = {.conf = &conf, .loop = &loop, .calls = &calls};

	assert_int_equal(loop_init(&loop, 16, 4), 0);
	loop_calls_init(&calls, &loop);
	set_psk("a:00112233445566778899aabbccddeeff\n", 0600);
	assert_int_equal(prepare_clients(&args), 0);
	assert_non_null(clients.credentials);
	assert_ptr_equal(clients.conf, &conf.export);
	set_psk("a:0\n", 0600);
	assert_int_equal(prepare_clients(&args), -EINVAL);
	assert_non_null(strstr(why, "keys.psk:1: the key"));
	loop_calls_free(&calls);
	loop_free(&loop);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(other_machines_need_tls_or_an_explicit_word),
		TEST(credentials_that_do_not_fit_are_refused),
		TEST(a_group_that_cannot_connect_is_refused),
		TEST(tls_files_are_read_beside_the_loop),
		cmocka_unit_test(an_edited_psk_file_has_the_same_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
