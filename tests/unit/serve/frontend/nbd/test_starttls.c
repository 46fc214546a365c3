/* SPDX-License-Identifier: BSD-2-Clause */
/* What the NBD machine says before, at and after the change to TLS. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "peer.h"

static char cause[128];

static void note_refusal(struct nbd_env *env, struct nbd_conn *c, const char *why)
{
	snprintf(cause, sizeof(cause), "%s", why);
}

static void open_with_rule(struct peer *p, enum nbd_tls_rule rule)
{
	cause[0] = 0;
	peer_open(p, 0);
	p->env.refused = note_refusal;
	p->conn->tls = (uint8_t)rule;
	expect_greeting(p);
	peer_flags(p, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
}

static void finish_tls(struct peer *p)
{
	peer_option(p, NBD_OPT_STARTTLS, NULL, 0);
	expect_rep(p, NBD_OPT_STARTTLS, NBD_REP_ACK, NULL);
	expect_nothing(p);
	assert_true(nbd_conn_wants_tls(p->conn));
	nbd_conn_tls_ready(p->conn);
}

static void nothing_is_shown_before_tls_where_it_is_required(void **state)
{
	static const uint8_t long_name[NBD_OPT_DATA_MAX + 1];
	struct peer p;

	open_with_rule(&p, NBD_TLS_REQUIRED);
	peer_option(&p, NBD_OPT_LIST, NULL, 0);
	expect_rep(&p, NBD_OPT_LIST, NBD_REP_ERR_TLS_REQD, NULL);
	assert_non_null(strstr(cause, "does not use TLS"));
	peer_option(&p, NBD_OPT_STRUCTURED_REPLY, NULL, 0);
	expect_rep(&p, NBD_OPT_STRUCTURED_REPLY, NBD_REP_ERR_TLS_REQD, NULL);
	peer_go(&p, NBD_OPT_INFO, EXPORT_NAME, 0, NULL);
	expect_rep(&p, NBD_OPT_INFO, NBD_REP_ERR_TLS_REQD, NULL);
	peer_go(&p, NBD_OPT_GO, EXPORT_NAME, 0, NULL);
	expect_rep(&p, NBD_OPT_GO, NBD_REP_ERR_TLS_REQD, NULL);
	peer_option(&p, 99, long_name, sizeof(long_name));
	expect_rep(&p, 99, NBD_REP_ERR_TLS_REQD, NULL);
	assert_int_equal(p.count.e_tls_required, 5);
	finish_tls(&p);
	peer_go(&p, NBD_OPT_GO, EXPORT_NAME, 0, NULL);
	expect_rep(&p, NBD_OPT_GO, NBD_REP_INFO, NULL);
	expect_rep(&p, NBD_OPT_GO, NBD_REP_ACK, NULL);
	expect_state(&p, NBD_COMMAND);
	peer_close(&p);
}

static void export_name_without_tls_ends_the_connection(void **state)
{
	struct peer p;

	open_with_rule(&p, NBD_TLS_REQUIRED);
	peer_option(&p, NBD_OPT_EXPORT_NAME, EXPORT_NAME, 3);
	expect_state(&p, NBD_DEAD);
	expect_nothing(&p);
	peer_close(&p);
}

static void abort_needs_no_tls(void **state)
{
	struct peer p;

	open_with_rule(&p, NBD_TLS_REQUIRED);
	peer_option(&p, NBD_OPT_ABORT, NULL, 0);
	expect_rep(&p, NBD_OPT_ABORT, NBD_REP_ACK, NULL);
	expect_state(&p, NBD_CLOSING);
	peer_close(&p);
}

static void what_was_agreed_before_tls_is_void(void **state)
{
	static const char *const queries[] = {"base:allocation"};
	struct peer p;

	open_with_rule(&p, NBD_TLS_OFFERED);
	peer_option(&p, NBD_OPT_STRUCTURED_REPLY, NULL, 0);
	peer_context(&p, NBD_OPT_SET_META_CONTEXT, EXPORT_NAME, 1, queries);
	assert_true(p.conn->structured && p.conn->ncontexts);
	peer_settle(&p);
	p.seen = p.nout;
	finish_tls(&p);
	assert_false(p.conn->structured || p.conn->ncontexts);
	peer_go(&p, NBD_OPT_GO, EXPORT_NAME, 0, NULL);
	peer_settle(&p);
	p.seen = p.nout;
	peer_command(&p, 0, NBD_CMD_READ, 5, 0, 16);
	expect_simple(&p, 5, 0);
	peer_close(&p);
}

/* Option and more in one piece, as somebody on the way would put it there. */
static void bytes_in_the_clear_are_never_taken_for_those_inside_tls(void **state)
{
	uint8_t b[2 * NBD_OPT_BYTES], *at = b;
	struct peer p;
	size_t took;

	open_with_rule(&p, NBD_TLS_REQUIRED);
	at = nbd_put64(at, NBD_OPT_MAGIC);
	at = nbd_put32(at, NBD_OPT_STARTTLS);
	at = nbd_put32(at, 0);
	at = nbd_put64(at, NBD_OPT_MAGIC);
	at = nbd_put32(at, NBD_OPT_LIST);
	nbd_put32(at, 0);
	took = peer_send(&p, b, sizeof(b));
	if (took > NBD_OPT_BYTES) {
		expect_state(&p, NBD_DEAD);
		assert_int_equal(p.count.e_tls_injected, 1);
		assert_non_null(strstr(cause, "unencrypted"));
		expect_nothing(&p);
	} else {
		/* The rest is left in the socket, for the TLS handshake to fail on. */
		assert_int_equal(took, NBD_OPT_BYTES);
		expect_state(&p, NBD_STARTTLS);
	}
	peer_close(&p);
}

static void tls_begins_once_and_only_where_it_is_offered(void **state)
{
	struct peer p;

	open_with_rule(&p, NBD_TLS_NONE);
	peer_option(&p, NBD_OPT_STARTTLS, NULL, 0);
	expect_rep(&p, NBD_OPT_STARTTLS, NBD_REP_ERR_UNSUP, NULL);
	peer_close(&p);
	open_with_rule(&p, NBD_TLS_OFFERED);
	peer_option(&p, NBD_OPT_STARTTLS, "x", 1);
	expect_rep(&p, NBD_OPT_STARTTLS, NBD_REP_ERR_INVALID, NULL);
	finish_tls(&p);
	peer_option(&p, NBD_OPT_STARTTLS, NULL, 0);
	expect_rep(&p, NBD_OPT_STARTTLS, NBD_REP_ERR_INVALID, NULL);
	expect_state(&p, NBD_OPTION);
	peer_close(&p);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_shown_before_tls_where_it_is_required),
		cmocka_unit_test(export_name_without_tls_ends_the_connection),
		cmocka_unit_test(abort_needs_no_tls),
		cmocka_unit_test(what_was_agreed_before_tls_is_void),
		cmocka_unit_test(bytes_in_the_clear_are_never_taken_for_those_inside_tls),
		cmocka_unit_test(tls_begins_once_and_only_where_it_is_offered),
	};
	int failed = 0;

	for (peer_mode = 0; peer_mode < PEER_MODES; peer_mode++)
		failed += cmocka_run_group_tests(tests, NULL, NULL);
	return failed != 0;
}
