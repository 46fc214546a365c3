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
	assert_int_equal(connect_from("10.0.1.9", "nqn.web", SUBSYSTEM), NVME_CONTROLLER_BUSY);
	assert_string_equal(visit.refusal, "its address is not allowed");
	assert_int_equal(connect_from("10.0.0.9", "nqn.safe", SUBSYSTEM), NVME_CONTROLLER_BUSY);
	assert_string_equal(visit.refusal, "it must use TLS");
}

static void only_a_grant_that_is_surely_gone_removes_a_path(void **state)
{
	assert_int_equal(connect_from("10.0.0.9", "nqn.other", SUBSYSTEM), NVME_INVALID_HOST);
	assert_int_equal(connect_from("10.0.0.9", "nqn.nobody", SUBSYSTEM), NVME_INVALID_HOST);
	json_object_clear(json_object_get(publications, "volumes"));
	assert_int_equal(connect_from("10.0.0.9", "nqn.web", SUBSYSTEM), NVME_CONTROLLER_BUSY);
	json_object_del(publications, "current");
	assert_int_equal(connect_from("10.0.0.9", "nqn.other", SUBSYSTEM), NVME_CONTROLLER_BUSY);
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

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_the_right_secret_is_admitted),
		TEST(a_mistake_of_a_client_does_not_remove_its_path),
		TEST(only_a_grant_that_is_surely_gone_removes_a_path),
		TEST(discovery_names_the_addresses_in_the_clients_subnet),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
