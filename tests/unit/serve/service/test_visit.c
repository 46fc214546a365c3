/* SPDX-License-Identifier: BSD-2-Clause */
/* Whom a portal admits to a volume, and whom it refuses for good. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <openssl/hmac.h>

#include "../frontend/nvme/host.h"
#include "published_volume.h"
#include "serve/service/visit.h"

#define SUBSYSTEM NVME_UUID_NQN VOLUME_UUID

static struct visit visit;
static json_t *publications;
static enum visit_step step;
static struct {
	bool is_proof;
	uint8_t at, value; /* 0 = none */
} damage;

static int set_up(void **state)
{
	publications = make_publications();
	return 0;
}

static int tear_down(void **state)
{
	visit_free(&visit);
	json_decref(publications);
	return 0;
}

static const struct host_reply *run_visit(void)
{
	step = visit_run_nvme(&visit, publications);
	return host_receive(&visit.queue);
}

static int connect_from(const char *address, const char *host, const char *subsystem)
{
	visit_free(&visit);
	memset(&visit, 0, offsetof(struct visit, queue));
	assert_int_equal(text_addr(address, 1, &visit.peer, NULL, NULL, 0), 0);
	assert_int_equal(text_addr("10.0.0.2", 1, &visit.local, NULL, NULL, 0), 0);
	host_initialize(&visit.queue, 0);
	host_connect(&visit.queue, host, subsystem, 0, 3000);
	return run_visit()->status;
}

static const struct host_reply *exchange(const uint8_t *message, uint32_t len)
{
	host_send(&visit.queue,
		  (struct nvme_sqe){NVME_FABRICS, .nsid = len ? NVME_AUTH_SEND : NVME_AUTH_RECEIVE,
				    .sgl_len = 4096, .dw10 = 0xe9010100},
		  message, len);
	return run_visit();
}

/* With a secret of 32 such bytes. */
static void authenticate(const char *subsystem, uint8_t byte)
{
	uint8_t negotiation[72] = {[7] = 1, [8] = 1, [10] = 1, [11] = 1, [12] = 1};
	uint8_t reply[80] = {1, 2, [6] = 32}, secret[32];
	char text[512] = {[32] = 1};
	int len = 39 + snprintf(text + 39, sizeof(text) - 39, "HostHostnqn.web%c%s", 0, subsystem);

	if (damage.value)
		(damage.is_proof ? reply : negotiation)[damage.at] = damage.value;
	exchange(negotiation, sizeof(negotiation));
	memcpy(text, exchange(NULL, 0)->data + 16, 32);
	HMAC(EVP_sha256(), memset(secret, byte, 32), 32, (uint8_t *)text, (size_t)len, reply + 16,
	     NULL);
	exchange(reply, sizeof(reply));
	exchange(NULL, 0);
}

static void only_the_right_secret_is_admitted(void **state)
{
	for (uint8_t byte = 1; byte <= 2; byte++) {
		assert_int_equal(connect_from("10.0.0.9", "nqn.web", SUBSYSTEM), NVME_SUCCESS);
		authenticate(SUBSYSTEM, byte);
		assert_int_equal(step, byte == 1 ? VISIT_ADMITTED : VISIT_WAITS);
	}
	assert_true(visit.is_mistake);
	authenticate(SUBSYSTEM, 1);
	assert_int_equal(exchange(NULL, 0)->status, NVME_CONTROLLER_BUSY);
	connect_from("10.0.0.9", "nqn.web", SUBSYSTEM);
	host_send(&visit.queue, (struct nvme_sqe){NVME_KEEP_ALIVE}, NULL, 0);
	assert_true(run_visit()->status == NVME_CONTROLLER_BUSY && step == VISIT_WAITS);
}

static void a_mistake_of_a_client_does_not_remove_its_path(void **state)
{
	assert_int_equal(connect_from("10.0.1.9", "nqn.web", SUBSYSTEM), NVME_HOST_NOT_ALLOWED);
	assert_string_equal(visit.refusal, "its address is not allowed");
	assert_int_equal(connect_from("10.0.0.9", "nqn.safe", SUBSYSTEM), NVME_HOST_NOT_ALLOWED);
	assert_string_equal(visit.refusal, "it must use TLS");
}

static void only_a_grant_that_is_surely_gone_removes_a_path(void **state)
{
	assert_int_equal(connect_from("10.0.0.9", "nqn.other", SUBSYSTEM), NVME_INVALID_HOST);
	assert_int_equal(connect_from("10.0.0.9", "nqn.nobody", SUBSYSTEM), NVME_INVALID_HOST);
	json_object_clear(json_object_get(publications, "volumes"));
	assert_int_equal(connect_from("10.0.0.9", "nqn.web", SUBSYSTEM), NVME_HOST_NOT_ALLOWED);
	json_object_del(publications, "current");
	assert_int_equal(connect_from("10.0.0.9", "nqn.other", SUBSYSTEM), NVME_HOST_NOT_ALLOWED);
}

static void discovery_names_the_addresses_in_the_clients_subnet(void **state)
{
	const struct host_reply *r;

	connect_from("10.0.0.9", "nqn.web", NVME_DISCOVERY_NQN);
	authenticate(NVME_DISCOVERY_NQN, 1);
	host_send(&visit.queue,
		  (struct nvme_sqe){NVME_GET_LOG_PAGE, .sgl_len = 3072,
				    .dw10 = NVME_LOG_DISCOVERY | (3072 / 4 - 1) << 16},
		  NULL, 0);
	r = run_visit();
	assert_true(step == VISIT_DISCOVERS && nvme_get(r->data + 8, 8) == 2);
	assert_memory_equal(r->data + 1024 + 512, "10.0.0.1 ", 9);
	assert_memory_equal(r->data + 2048 + 512, "10.0.0.2 ", 9);
}

static json_t *web_entry(void)
{
	return meta_clients_find(publications_record(publications), "clients", "name", "web");
}

static json_t *volume_entry(void)
{
	return json_object_get(json_object_get(publications, "volumes"), VOLUME_UUID);
}

static void log_in(const char *subsystem)
{
	assert_int_equal(connect_from("10.0.0.9", "nqn.web", subsystem), NVME_SUCCESS);
	authenticate(subsystem, 1);
}

static void only_the_grants_generation_is_admitted(void **state)
{
	json_object_set_new(volume_entry(), "generations", json_pack("{s:i}", "web", 7));
	assert_int_equal(connect_from("10.0.0.9", "nqn.web", SUBSYSTEM), NVME_INVALID_HOST);
	assert_int_equal(connect_from("10.0.0.9", "nqn.web", SUBSYSTEM ":g6"), NVME_INVALID_HOST);
	assert_int_equal(connect_from("10.0.0.9", "nqn.web", SUBSYSTEM ":g8"),
			 NVME_HOST_NOT_ALLOWED);
	log_in(SUBSYSTEM ":g7");
	assert_true(step == VISIT_ADMITTED && visit.admission.since == 7);
}

static void only_a_later_machine_can_replace_the_recorded_one(void **state)
{
	json_object_set_new(web_entry(), "machine", json_string("2-b"));
	for (const char *const *nqn =
		     (const char *[]){SUBSYSTEM, SUBSYSTEM ":m1-b", SUBSYSTEM ":m2-a", NULL};
	     *nqn; nqn++) {
		assert_int_equal(connect_from("10.0.0.9", "nqn.web", *nqn), NVME_INVALID_HOST);
		assert_true(visit.is_mistake);
	}
	log_in(SUBSYSTEM ":m2-b");
	assert_int_equal(step, VISIT_ADMITTED);
	log_in(SUBSYSTEM ":m3-c");
	assert_int_equal(step, VISIT_REPLACES);
	json_object_set_new(web_entry(), "machine", json_string("3-c"));
	assert_int_equal(visit_await_machine(&visit, publications, true), VISIT_ADMITTED);
}

static void expect_refusal(bool is_late, const char *cause)
{
	assert_int_equal(visit_await_machine(&visit, publications, is_late), VISIT_WAITS);
	assert_non_null(strstr(visit.refusal, cause));
	assert_int_equal(exchange(NULL, 0)->status, NVME_CONTROLLER_BUSY);
	assert_int_equal(step, VISIT_WAITS);
}

static void a_machine_that_waits_is_refused_with_the_cause(void **state)
{
	log_in(SUBSYSTEM ":m1-a");
	expect_refusal(true, "the metadata is needed");
	log_in(SUBSYSTEM ":m1-a");
	json_object_set_new(publications, "refused", json_pack("{s:s}", "1-a", "is connected"));
	expect_refusal(false, "is connected");
	log_in(SUBSYSTEM ":m1-b");
	json_object_set_new(web_entry(), "machine", json_string("1-c"));
	expect_refusal(false, "has replaced it");
	log_in(SUBSYSTEM ":m2-d");
	json_object_update_new(web_entry(), json_pack("{s:s, s:i}", "machine", "2-d", "since", 2));
	expect_refusal(false, "revoked");
	log_in(SUBSYSTEM ":m3-e");
	json_object_set_new(web_entry(), "machine", json_string("3-e"));
	json_array_clear(json_object_get(volume_entry(), "clients"));
	expect_refusal(false, "revoked");
}

static void a_host_that_is_no_standby_admits_nobody(void **state)
{
	json_object_set_new(volume_entry(), "rank", json_integer(-1));
	assert_int_equal(connect_from("10.0.0.9", "nqn.web", SUBSYSTEM), NVME_HOST_NOT_ALLOWED);
}

static void a_rekey_ends_a_discovery(void **state)
{
	log_in(NVME_DISCOVERY_NQN);
	json_object_set_new(web_entry(), "since", json_integer(2));
	run_visit();
	assert_int_equal(step, VISIT_ENDED);
}

static void a_malformed_connect_is_refused(void **state)
{
	const struct nvme_sqe right = {NVME_FABRICS, .nsid = NVME_CONNECT, .dw11 = 31};

	for (unsigned row = 0; row < 10; row++) {
		struct nvme_sqe sqe = right;
		uint8_t data[1024] = {0};

		memset(&visit, 0, offsetof(struct visit, queue));
		nvme_put_text(data + 256, 256, row == 0 ? "" : SUBSYSTEM, 0);
		nvme_put_text(data + 512, 256,
			      row == 1	 ? "nqn web"
			      : row == 2 ? "nqn.\x80"
					 : "nqn.web",
			      row == 3 ? 'x' : 0);
		sqe.nsid = row == 4 ? NVME_PROPERTY_GET : sqe.nsid;
		sqe.dw10 = row == 5 ? 1 : row == 6 ? 2 << 16 : 0;
		sqe.dw11 = row == 7 ? 0 : row == 8 ? NVME_QUEUE_DEPTH : sqe.dw11;
		host_initialize(&visit.queue, 0);
		host_send(&visit.queue, sqe, data, sizeof(data) - (row == 9));
		assert_int_equal(run_visit()->status, NVME_CONTROLLER_BUSY);
		assert_non_null(strstr(visit.refusal,
				       row == 6 || row == 8 ? "deeper" : "no valid Connect"));
	}
}

/* Each row changes one byte of a message that would be right. */
static void a_malformed_authentication_is_refused(void **state)
{
	static const struct {
		bool is_proof;
		uint8_t at, value;
	} rows[] = {{0, 0, 1},	{0, 1, 1}, {0, 6, 1}, {0, 7, 2}, {0, 8, 2},  {0, 12, 2},
		    {0, 42, 1}, {1, 0, 2}, {1, 1, 3}, {1, 4, 1}, {1, 6, 48}, {1, 8, 1}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		damage.is_proof = rows[i].is_proof;
		damage.at = rows[i].at;
		damage.value = rows[i].value;
		log_in(SUBSYSTEM);
		assert_true(step == VISIT_WAITS && visit.refusal);
	}
	damage.value = 0;
}

static void commands_before_the_admission_end_the_connection(void **state)
{
	json_object_update_new(web_entry(), json_pack("{s:s}", "secret", ""));
	memset(&visit, 0, offsetof(struct visit, queue));
	assert_int_equal(text_addr("10.0.0.9", 1, &visit.peer, NULL, NULL, 0), 0);
	host_initialize(&visit.queue, 0);
	host_connect(&visit.queue, "nqn.web", SUBSYSTEM, 0, 3000);
	host_send(&visit.queue, (struct nvme_sqe){NVME_KEEP_ALIVE}, NULL, 0);
	run_visit();
	assert_int_equal(step, VISIT_ENDED);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_the_right_secret_is_admitted),
		TEST(a_mistake_of_a_client_does_not_remove_its_path),
		TEST(only_a_grant_that_is_surely_gone_removes_a_path),
		TEST(only_the_grants_generation_is_admitted),
		TEST(only_a_later_machine_can_replace_the_recorded_one),
		TEST(a_machine_that_waits_is_refused_with_the_cause),
		TEST(a_host_that_is_no_standby_admits_nobody),
		TEST(a_rekey_ends_a_discovery),
		TEST(a_malformed_connect_is_refused),
		TEST(a_malformed_authentication_is_refused),
		TEST(commands_before_the_admission_end_the_connection),
		TEST(discovery_names_the_addresses_in_the_clients_subnet),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
