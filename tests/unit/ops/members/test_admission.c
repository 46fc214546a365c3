/* SPDX-License-Identifier: BSD-2-Clause */
/* Tokens, requests, and the decision to admit a host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "control/query/hosts.h"
#include "ops/members/request.h"

#define NOW 1000000

static const uint8_t secret[TOKEN_SECRET] = {1, 2, 3};
static char why[512];

static json_t *make_roster(unsigned uses)
{
	json_t *roster = json_pack(
		"{s:i, s:s, s:s, s:[], s:[], s:[], s:[{s:s, s:s, s:s, s:s, s:s, s:s, s:b}]}",
		"format", 1, "uuid", "00000000-0000-4000-8000-000000000001", "ca", "pem", "tokens",
		"standbys", "shut_out", "hosts", "name", "a", "address", "10.0.0.1", "role",
		role_names[ROLE_STORAGE], "key", "key-a", "seat", "seat-1", "etcd", "1", "voter",
		true);

	token_add(roster, secret, NOW, NOW + 60, uses);
	return roster;
}

static struct request make_request(const char *name)
{
	struct request r = {REQUEST_JOIN, .role = ROLE_STORAGE, .time = NOW, .mtu = 1500};

	snprintf(r.name, sizeof(r.name), "%s", name);
	memcpy(r.secret, secret, sizeof(secret));
	return r;
}

/* As the agent does it: a refusal changes nothing. */
static int admit(json_t *roster, struct request r, struct applicant a)
{
	json_auto_t *copy = json_deep_copy(roster);
	int err;

	a.now = a.now ?: NOW;
	a.mtu = 1500;
	err = request_admit(copy, &r, &a, why, sizeof(why));
	if (!err)
		json_object_update(roster, copy);
	assert_true(roster_is_valid(roster));
	return err;
}

static void a_token_survives_its_text_and_no_typing_error(void **state)
{
	static const char *const addresses[] = {"10.0.0.1", "fd00:1:2:3:4:5:6:ffff"};

	for (size_t k = 0; k < 2; k++) {
		struct token t = {.pin = {0xfb, 0xff, 0xfe}, .secret = {9}}, back = {0};
		char text[TOKEN_TEXT_MAX], wrong[TOKEN_TEXT_MAX];

		snprintf(t.address, sizeof(t.address), "%s", addresses[k]);
		token_format(&t, text);
		assert_null(strpbrk(text, "+/="));
		assert_true(token_parse(text, &back));
		assert_memory_equal(&t, &back, sizeof(t));
		for (size_t i = 0; text[i]; i++) {
			memcpy(wrong, text, sizeof(text));
			wrong[i] = text[i] == 'A' ? 'B' : 'A';
			assert_false(token_parse(wrong, &back));
			wrong[i] = 0;
			assert_false(token_parse(wrong, &back));
		}
	}
}

static void a_token_expires_and_is_used_up_but_a_repeat_needs_none(void **state)
{
	struct applicant b = {"10.0.0.2", "key-b"}, c = {"10.0.0.3", "key-c"}, late = c;
	json_auto_t *roster = make_roster(1);
	struct request r = make_request("b"), wrong = make_request("a");

	wrong.secret[0] ^= 1;
	assert_int_equal(admit(roster, wrong, c), -EKEYREJECTED);
	assert_null(strstr(why, "10.0.0.1"));
	late.now = NOW + 60;
	assert_int_equal(admit(roster, make_request("c"), late), -EKEYREJECTED);
	assert_non_null(strstr(why, "expired"));
	assert_int_equal(admit(roster, r, b), 0);
	assert_int_equal(admit(roster, make_request("c"), c), -EKEYREJECTED);
	assert_non_null(strstr(why, "used up"));
	r.time = b.now = NOW + 3600;
	assert_int_equal(admit(roster, r, b), 0);
	assert_int_equal(json_array_size(json_object_get(roster, "hosts")), 2);
	r.role = ROLE_WITNESS;
	assert_int_equal(admit(roster, r, b), -XBD_EEXISTS);
}

static void spent_tokens_make_room_before_valid_ones(void **state)
{
	json_auto_t *roster = make_roster(1);

	for (uint8_t i = 0; i < 100; i++)
		token_add(roster, (uint8_t[TOKEN_SECRET]){0, i}, NOW, NOW, 1);
	assert_int_equal(json_array_size(json_object_get(roster, "tokens")), TOKENS_MAX);
	assert_int_equal(token_use(roster, secret, NOW, why, sizeof(why)), 0);
}

static void a_wrong_clock_or_mtu_is_refused(void **state)
{
	const struct applicant b = {"10.0.0.2", "key-b"};
	json_auto_t *roster = make_roster(1);
	struct request r = make_request("b");

	r.time = NOW - CLOCK_SKEW_S - 1;
	assert_int_equal(admit(roster, r, b), -EINVAL);
	assert_non_null(strstr(why, "6 s behind"));
	r.time = NOW + CLOCK_SKEW_S;
	r.mtu = 9000;
	assert_int_equal(admit(roster, r, b), -EINVAL);
	r.mtu = 0;
	assert_int_equal(admit(roster, r, b), 0);
}

static void only_a_lost_host_is_replaced_and_loses_its_seat(void **state)
{
	json_auto_t *roster = make_roster(9);
	struct request r = make_request("a");
	struct applicant other = {"10.0.0.9", "key-new"};

	assert_int_equal(admit(roster, make_request("b"), (struct applicant){"10.0.0.1", "key-b"}),
			 -XBD_EEXISTS);
	assert_int_equal(admit(roster, make_request("b"), (struct applicant){"10.0.0.2", "key-a"}),
			 -XBD_EEXISTS);
	assert_int_equal(admit(roster, r, other), -XBD_EEXISTS);
	r.replace = other.namesake_responds = true;
	assert_int_equal(admit(roster, r, other), -XBD_EEXISTS);
	assert_int_equal(admit(roster, r, (struct applicant){"10.0.0.1", "key-a"}), 0);
	assert_true(host_has_seat(roster_find(roster, "name", "a")));
	other.namesake_responds = false;
	assert_int_equal(admit(roster, r, other), 0);
	assert_false(host_has_seat(roster_find(roster, "key", "key-new")));
	assert_null(roster_find(roster, "key", "key-a"));
}

static void a_removed_host_is_remembered_until_it_joins_again(void **state)
{
	const struct applicant b = {"10.0.0.2", "key-b"};
	json_auto_t *roster = make_roster(2);

	assert_int_equal(admit(roster, make_request("b"), b), 0);
	roster_shut_out(roster, "b");
	assert_true(get_flag(roster, "rotate") && !roster_find(roster, "name", "b"));
	assert_int_equal(json_array_size(json_object_get(roster, "shut_out")), 1);
	assert_int_equal(admit(roster, make_request("b"), b), 0);
	assert_int_equal(json_array_size(json_object_get(roster, "shut_out")), 0);
}

static void malformed_requests_are_refused(void **state)
{
	static const char *const changes[] = {
		"{\"op\": \"drop\"}",	 "{\"name\": \"../a\"}", "{\"name\": \"\"}",
		"{\"secret\": \"00\"}",	 "{\"role\": 1}",	 "{\"mtu\": 1}",
		"{\"mtu\": 4294968796}", "{\"time\": -1}",	 "{\"later\": 1}"};
	const size_t n = sizeof(changes) / sizeof(changes[0]);
	struct request r = make_request("b"), back;
	char text[2 * REQUEST_MAX];
	size_t len = 0;

	for (size_t i = 0; i < n; i++) {
		json_auto_t *o = request_pack(&r);

		json_object_update_new(o, json_loads(changes[i], 0, NULL));
		memset(text, ' ', sizeof(text));
		len = json_dumpb(o, text, sizeof(text), 0);
		assert_int_equal(!request_parse(text, len, &back), i == n - 1);
	}
	assert_non_null(request_parse(text, len - 1, &back));
	assert_null(request_parse(text, REQUEST_MAX, &back));
	assert_non_null(request_parse(text, REQUEST_MAX + 1, &back));
}

static void nodes_belong_to_a_host_by_name_or_address(void **state)
{
	json_auto_t *host =
		json_pack("{s:s, s:s, s:s}", "name", "a", "address", "fd00::1", "seat", "s");
	json_auto_t *roster = make_roster(1);
	char location[CONF_PATH_MAX];

	assert_true(host_has_node(host, "a-12", "10.0.0.9:7117"));
	assert_true(host_has_node(host, "witness", "[fd00::1]:7118"));
	assert_false(host_has_node(host, "a-1-0", "[fd00::10]:7117"));
	assert_false(host_has_node(host, "ab-0", ""));
	json_array_append(json_object_get(roster, "hosts"), host);
	roster_location(roster, host, location);
	assert_string_equal(location, "etcd:https://[fd00::1]:7115,https://10.0.0.1:7115");
}

static void clients_use_a_learner_only_after_its_promotion(void **state)
{
	json_auto_t *host =
		json_pack("{s:s, s:s, s:b}", "address", "10.0.0.2", "seat", "s", "voter", false);
	json_auto_t *roster = make_roster(1);
	char location[CONF_PATH_MAX];

	json_array_append(json_object_get(roster, "hosts"), host);
	roster_location(roster, host, location);
	assert_string_equal(location, "etcd:https://10.0.0.1:7115");
	json_object_set_new(host, "voter", json_true());
	roster_location(roster, host, location);
	assert_string_equal(location, "etcd:https://10.0.0.2:7115,https://10.0.0.1:7115");
}

static void a_token_is_found_in_quotes_and_across_lines(void **state)
{
	static const char *const around[][3] = {{"\"", "", "\""},
						{"\xef\xbb\xbf", "\r\n", "\r\n"},
						{"xbd1-x: xbd cluster join '", " \\\n  ", "' DISK"},
						{"> \xe2\x80\x9c", "\n> ", " next"}};
	struct token t = {"fd00::1", .secret = {9}}, back = {0};
	char text[TOKEN_TEXT_MAX], pasted[256];

	token_format(&t, text);
	for (size_t i = 0; i < sizeof(around) / sizeof(around[0]); i++) {
		snprintf(pasted, sizeof(pasted), "%s%.30s%s%s%s", around[i][0], text, around[i][1],
			 text + 30, around[i][2]);
		assert_true(token_find(pasted, &back));
		assert_memory_equal(&t, &back, sizeof(t));
		strstr(pasted, text + 30)[5] ^= 1;
		assert_false(token_find(pasted, &back));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_token_survives_its_text_and_no_typing_error),
		cmocka_unit_test(a_token_expires_and_is_used_up_but_a_repeat_needs_none),
		cmocka_unit_test(spent_tokens_make_room_before_valid_ones),
		cmocka_unit_test(a_wrong_clock_or_mtu_is_refused),
		cmocka_unit_test(only_a_lost_host_is_replaced_and_loses_its_seat),
		cmocka_unit_test(a_removed_host_is_remembered_until_it_joins_again),
		cmocka_unit_test(malformed_requests_are_refused),
		cmocka_unit_test(nodes_belong_to_a_host_by_name_or_address),
		cmocka_unit_test(clients_use_a_learner_only_after_its_promotion),
		cmocka_unit_test(a_token_is_found_in_quotes_and_across_lines),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
