/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/json_text.h"
#include "ops/clients/private.h"

static void a_removed_host_knows_every_secret(void **state)
{
	json_auto_t *record =
		json_pack("{s:[{s:s}, {s:s}]}", "clients", "secret", "01", "secret", "");
	const json_t *clients = json_object_get(record, "clients");
	struct edit e = {.r = &(struct client_request){.name = "host3"}};

	assert_int_equal(edit_expose(&e, record), 0);
	assert_string_equal(get_text(json_array_get(clients, 0), "exposed_to"), "host3");
	assert_null(json_object_get(json_array_get(clients, 1), "exposed_to"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_removed_host_knows_every_secret)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
