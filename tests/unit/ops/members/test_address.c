/* SPDX-License-Identifier: BSD-2-Clause */
/* The address of "xbd cluster init" without --listen. Mocks replace the NICs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ops/host/inventory.h"
#include "ops/members/preflight.h"

#define MOCK(type, name, ...)                                                                      \
	__typeof__(name) __wrap_##name;                                                            \
	type __wrap_##name(__VA_ARGS__)
#define CHOOSE(...) choose((const struct nic[]){__VA_ARGS__, {NULL}})

static const struct nic {
	const char *address;
	uint32_t speed;
} *nics;
static char note[CLUSTER_WHY_MAX];

MOCK(void, inventory_read_cards, struct inventory *inv, const char *root)
{
}

MOCK(void, inventory_read_addresses, struct inventory *inv, const char *only)
{
	for (uint32_t i = 0; nics[i].address; i++) {
		inv->card = inventory_grow(inv->card, inv->cards++, sizeof(*inv->card));
		inv->card[i].speed = nics[i].speed;
		inv->address =
			inventory_grow(inv->address, inv->addresses++, sizeof(*inv->address));
		inv->address[i] = (struct server_address){.card = {i}, .cards = 1};
		snprintf(inv->address[i].text, SERVER_ADDRESS_MAX, "%s", nics[i].address);
	}
}

static void take_note(void *ctx, const char *text)
{
	snprintf(note, sizeof(note), "%s", text);
}

static const char *choose(const struct nic *list)
{
	static struct site site = {.cl.note = take_note};
	static struct newcomer n;

	nics = list;
	*note = 0;
	assert_int_equal(preflight_choose_address(&site, &n), 0);
	return n.address;
}

static void a_private_address_wins_among_equal_nics(void **state)
{
	assert_string_equal(CHOOSE({"10.0.2.15", 1000}, {"192.168.56.2", 1000}), "192.168.56.2");
	assert_string_equal(CHOOSE({"203.0.113.7", 1000}, {"172.16.0.2", 1000}), "172.16.0.2");
	assert_string_equal(CHOOSE({"2001:db8::1", 1000}, {"fd00::1", 1000}), "fd00::1");
	assert_string_equal(CHOOSE({"10.1.0.1", 1000}, {"10.2.0.1", 1000}), "10.1.0.1");
	assert_string_equal(CHOOSE({"10.1.0.1", 1000}, {"203.0.113.7", 25000}), "203.0.113.7");
}

static void a_guess_is_reported(void **state)
{
	CHOOSE({"10.1.0.1", 1000});
	assert_string_equal(note, "");
	CHOOSE({"10.1.0.1", 1000}, {"10.2.0.1", 1000});
	assert_non_null(strstr(note, "uses 10.1.0.1; this host also has 10.2.0.1"));
	CHOOSE({"203.0.113.7", 1000});
	assert_non_null(strstr(note, "no private address"));
	CHOOSE({"10.0.2.15", 1000});
	assert_non_null(strstr(note, "NAT"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_private_address_wins_among_equal_nics),
		cmocka_unit_test(a_guess_is_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
