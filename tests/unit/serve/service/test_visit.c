/* SPDX-License-Identifier: BSD-2-Clause */
/* Whom a portal admits to a volume, and whom it refuses for good. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <openssl/hmac.h>

#include "../frontend/nvme/host.h"
#include "../frontend/nvme/tls_host.h"
#include "published_volume.h"
#include "serve/service/visit.h"
#include "sys/io/file.h"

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
	assert_int_equal(xbd_random(visit.challenge, sizeof(visit.challenge)), 0);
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

static void check_first_port(const char *addresses, const char *wanted)
{
	const struct host_reply *r;

	json_object_set_new(json_object_get(json_object_get(publications, "portals"), "h1"),
			    "addresses", json_loads(addresses, 0, NULL));
	connect_from("10.0.0.9", "nqn.web", NVME_DISCOVERY_NQN);
	authenticate(NVME_DISCOVERY_NQN, 1);
	host_send(&visit.queue,
		  (struct nvme_sqe){NVME_GET_LOG_PAGE, .sgl_len = 3072,
				    .dw10 = NVME_LOG_DISCOVERY | (3072 / 4 - 1) << 16},
		  NULL, 0);
	r = run_visit();
	assert_memory_equal(r->data + 1024 + 512, wanted, strlen(wanted));
}

static void discovery_prefers_near_addresses_and_keeps_the_family(void **state)
{
	check_first_port("[\"10.0.0.1/24\", \"10.0.0.7/24\", \"10.1.0.1/24\"]", "10.0.0.1 ");
	check_first_port("[\"bad\", \"fd00::1/64\", \"10.1.0.1/24\", \"10.2.0.1/24\"]",
			 "10.1.0.1 ");
	check_first_port("[\"fd00::1/64\"]", "10.0.0.2 "); /* the host is left out */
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
	host_send(&visit.queue,
		  (struct nvme_sqe){NVME_GET_LOG_PAGE, .sgl_len = 4, .dw10 = NVME_LOG_ANA}, NULL,
		  0);
	assert_int_equal(run_visit()->status, NVME_INVALID_LOG_PAGE);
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

static void a_removal_ends_the_visits_of_a_client(void **state)
{
	log_in(SUBSYSTEM ":m1-a");
	json_object_set_new(web_entry(), "machine", json_string("1-a"));
	json_array_clear(json_object_get(publications_record(publications), "clients"));
	expect_refusal(false, "revoked");
	json_decref(publications);
	publications = make_publications();
	log_in(NVME_DISCOVERY_NQN);
	json_array_clear(json_object_get(publications_record(publications), "clients"));
	run_visit();
	assert_non_null(strstr(visit.queue.fault, "revoked"));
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

/* After `steps` right commands of the authentication. */
static void expect_refused_command(unsigned steps, struct nvme_sqe sqe, uint32_t len,
				   const char *cause)
{
	static const uint8_t negotiation[72] = {[7] = 1, [8] = 1, [10] = 1, [11] = 1, [12] = 1};
	static const uint8_t reply[80] = {1, 2, [6] = 32};

	connect_from("10.0.0.9", "nqn.web", SUBSYSTEM);
	for (unsigned i = 0; i < steps; i++)
		exchange(negotiation, i ? 0 : sizeof(negotiation));
	sqe.opcode = NVME_FABRICS;
	host_send(&visit.queue, sqe, steps ? reply : negotiation, len);
	assert_int_equal(run_visit()->status, NVME_CONTROLLER_BUSY);
	assert_non_null(strstr(visit.refusal, cause));
}

static void authentication_commands_are_checked(void **state)
{
	const struct nvme_sqe send = {.nsid = NVME_AUTH_SEND, .dw10 = 0xe9010100};
	struct nvme_sqe receive = {.nsid = NVME_AUTH_RECEIVE, .sgl_len = 47, .dw10 = send.dw10};

	expect_refused_command(0, receive, 72, "does not authenticate");
	expect_refused_command(0, (struct nvme_sqe){.nsid = NVME_AUTH_SEND}, 72,
			       "does not authenticate");
	expect_refused_command(0, send, 8, "does not authenticate");
	expect_refused_command(1, receive, 0, "malformed");
	receive.sgl_len = 4097;
	expect_refused_command(1, receive, 0, "malformed");
	expect_refused_command(2, send, 47, "malformed");
	connect_from("10.0.0.9", "nqn.web", SUBSYSTEM);
	host_send_data(&visit.queue, 0, "data", 4);
	run_visit();
	assert_int_equal(step, VISIT_ENDED);
}

static void the_proof_covers_the_visits_challenge(void **state)
{
	static const uint8_t negotiation[72] = {[7] = 1, [8] = 1, [10] = 1, [11] = 1, [12] = 1};

	connect_from("10.0.0.9", "nqn.web", SUBSYSTEM);
	exchange(negotiation, sizeof(negotiation));
	assert_memory_equal(exchange(NULL, 0)->data + 16, visit.challenge, sizeof(visit.challenge));
}

/* uuid and generation: as for meta_client_derive_key. missing: bytes that have not arrived yet. */
static enum visit_step say_hello(const char *address, const char *identity, const char *uuid,
				 uint64_t generation, size_t missing)
{
	uint8_t key[META_SECRET_BYTES];
	SSL *ssl = tls_host_new(identity, key);
	struct meta_client c;
	int len;

	assert_true(publications_find_client(publications, "name", "other",
					     &c)); /* all have one secret */
	assert_true(meta_client_derive_key(&c, uuid, generation, key));
	memset(&visit, 0, offsetof(struct visit, queue.in));
	assert_int_equal(text_addr(address, 1, &visit.peer, NULL, NULL, 0), 0);
	SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
	(void)SSL_do_handshake(ssl);
	len = BIO_read(SSL_get_wbio(ssl), visit.queue.in, NBD_TLS_IN_BYTES);
	SSL_free(ssl);
	return visit_check_hello(&visit, publications, !uuid, (size_t)len - missing);
}

#define SAFE "NVMe1R01 nqn.safe " SUBSYSTEM

static void a_hello_must_prove_the_key_of_its_grant(void **state)
{
	static const struct {
		const char *address, *identity, *uuid;
		uint64_t generation;
		const char *refusal;
	} rows[] = {
		{"10.0.0.9", SAFE ":g7 digest", VOLUME_UUID, 7},
		{"10.0.0.9", "safe+vol", NULL, 7},
		{"10.0.0.9", "safe+vol", NULL, 0, "key is wrong"},
		{"10.0.0.9", SAFE ":g7 digest", VOLUME_UUID, 6, "key is wrong"},
		{"10.0.0.9", SAFE ":g6 digest", VOLUME_UUID, 6, "another grant"},
		{"10.0.1.9", SAFE ":g7 digest", VOLUME_UUID, 7, "address"},
		{"10.0.0.9", "safe+other", NULL, 7, "not published"},
		{"10.0.0.9", "safe", NULL, 7, "no client"},
		{"10.0.0.9", "nobody+vol", NULL, 0, "no client"},
		{"10.0.0.9", "web+vol", NULL, 0, "no client"},
		{"10.0.0.9", "NVMe1R01 nqn.web " SUBSYSTEM " digest", VOLUME_UUID, 0, "no client"},
	};

	json_object_set_new(volume_entry(), "generations", json_pack("{s:i}", "safe", 7));
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		step = say_hello(rows[i].address, rows[i].identity, rows[i].uuid,
				 rows[i].generation, 0);
		assert_int_equal(step, rows[i].refusal ? VISIT_ENDED : VISIT_ADMITTED);
		assert_true(!rows[i].refusal || strstr(visit.refusal, rows[i].refusal));
	}
	assert_int_equal(say_hello("10.0.0.9", SAFE ":g7:m1-a digest", VOLUME_UUID, 7, 0),
			 VISIT_REPLACES);
	assert_int_equal(visit_await_machine(&visit, publications, true), VISIT_ENDED);
	assert_int_equal(say_hello("10.0.0.9", "safe+vol", NULL, 7, 1), VISIT_WAITS);
	assert_int_equal(visit_check_hello(&visit, publications, true, 4), VISIT_WAITS);
	visit.queue.in[0] = 0;
	assert_int_equal(visit_check_hello(&visit, publications, true, 0), VISIT_WAITS);
	assert_int_equal(visit_check_hello(&visit, publications, true, 1), VISIT_ENDED);
	json_array_remove(json_object_get(volume_entry(), "clients"), 1);
	assert_int_equal(say_hello("10.0.0.9", "safe+vol", NULL, 7, 0), VISIT_ENDED);
	assert_string_equal(visit.refusal, "the volume is not published to it");
}

static void a_client_without_addresses_may_have_any(void **state)
{
	json_object_del(web_entry(), "addresses");
	assert_int_equal(connect_from("192.0.2.1", "nqn.web", SUBSYSTEM), NVME_SUCCESS);
	assert_int_equal(connect_from("10.0.0.9", "nqn.nobody", NVME_DISCOVERY_NQN),
			 NVME_INVALID_HOST);
	assert_int_equal(connect_from("10.0.0.9", "nqn.safe", NVME_DISCOVERY_NQN), NVME_SUCCESS);
}

static void another_hosts_address_has_the_clients_family(void **state)
{
	static const char *const rows[][4] = {
		{"10.0.0.1/24", "10.0.0.7/24", "192.168.0.1/24", "10.0.0.1"},
		{"nonsense", "fd00::1/64", "192.168.0.1/24", "192.168.0.1"},
		{"192.168.0.1/24", "172.16.0.1/24", "fd00::1/64", "192.168.0.1"},
		{"nonsense", "fd00::1/64", "fd01::1/64", "10.0.0.2"}, /* only this host is left */
	};
	json_t *report = json_object_get(json_object_get(publications, "portals"), "h1");
	struct sockaddr_storage local;
	struct meta_client c;
	size_t n;

	assert_true(meta_client_read(web_entry(), &c) &&
		    !text_addr("10.0.0.2", 1, &local, NULL, NULL, 0));
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		struct nvme_port *ports;

		json_object_set_new(report, "addresses",
				    json_pack("[s, s, s]", rows[i][0], rows[i][1], rows[i][2]));
		ports = publications_list_ports(publications, &c, &local, &n);
		assert_string_equal(ports->address, rows[i][3]);
		free(ports);
	}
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
		TEST(a_removal_ends_the_visits_of_a_client),
		TEST(a_malformed_connect_is_refused),
		TEST(a_malformed_authentication_is_refused),
		TEST(authentication_commands_are_checked),
		TEST(the_proof_covers_the_visits_challenge),
		TEST(a_hello_must_prove_the_key_of_its_grant),
		TEST(a_client_without_addresses_may_have_any),
		TEST(another_hosts_address_has_the_clients_family),
		TEST(commands_before_the_admission_end_the_connection),
		TEST(discovery_names_the_addresses_in_the_clients_subnet),
		TEST(discovery_prefers_near_addresses_and_keeps_the_family),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
