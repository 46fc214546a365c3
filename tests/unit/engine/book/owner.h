/* SPDX-License-Identifier: BSD-2-Clause */
/* An owner with bases on the fake coordinator, for one test program each. */
#ifndef XBD_TEST_BOOK_OWNER_H
#define XBD_TEST_BOOK_OWNER_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/time.h"
#include "engine/book/bases.h"
#include "engine/book/changes.h"
#include "fake_coordinator.h"

static const struct xbd_uuid volume = {{7}};
static struct co *co;
static uint64_t now;
static uint32_t last_id;
static bool has_clients_now;

static int open_base(void *ctx, const struct xbd_book_base *base)
{
	return 0;
}

static void close_base(void *ctx)
{
}

static bool has_clients(void *ctx)
{
	return has_clients_now;
}

static void settle(void)
{
	do
		(void)ledger_tick(co->ledger, now);
	while (fake_step(co) || ledger_deadline(co->ledger) <= now);
}

static void reopen(bool is_clone, bool maintenance)
{
	static const struct ledger_base_effects effects = {open_base, close_base, NULL,
							   has_clients};

	ledger_free(co->ledger);
	co->ledger = ledger_new(co, &volume);
	ledger_use_bases(co->ledger, &(struct ledger_base_config){.effects = &effects,
								  .is_clone = is_clone,
								  .maintenance = maintenance});
	settle();
}

static int setup(void **state)
{
	co = calloc(1, sizeof(*co));
	has_clients_now = false;
	reopen(false, false);
	return 0;
}

static int teardown(void **state)
{
	ledger_free(co->ledger);
	free(co);
	return 0;
}

static struct xbd_uuid id_of(uint32_t number)
{
	struct xbd_uuid id = {{0}};

	memcpy(&id, &number, sizeof(number));
	return id;
}

static int run(struct ledger_change *request, const struct ledger_kind *kind)
{
	const struct ledger_change *c;

	request->kind = kind;
	request->id = id_of(++last_id);
	c = ledger_submit(co->ledger, now, request);
	settle();
	return c->res;
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

#endif
