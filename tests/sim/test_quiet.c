/* SPDX-License-Identifier: BSD-2-Clause */
/* What a volume with few requests costs, with the default settings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "steady.h"

#define SECONDS 20u

static struct client client;
static enum co_kind kind;

static void start(struct sim *s, uint64_t think_ms)
{
	client.host = &s->host[HOST_CO0];
	cohost_start_on(client.host, NULL);
	client.kind = kind;
	client.depth = 1;
	client.think_ns = think_ms * MS;
	client.next_at = client.in_flight = 0;
	client.request[0].client = NULL;
	steady_run(s, &client, 2000);
}

static void count_packets(struct sim *s)
{
	uint32_t sent;

	start(s, 2000);
	sent = s->sent[HOST_CO0];
	steady_run(s, &client, SECONDS * 1000);
	sent = s->sent[HOST_CO0] - sent;
	if (client.done < SECONDS / 3 || sent > 12 * SECONDS)
		sim_fail(s, "%u packets for %u requests in %u s", sent, client.done, SECONDS);
	if (steady_percentile_us(&client, 100) > 1000)
		sim_fail(s, "a request has waited");
}

static void a_request_in_two_seconds_costs_twelve_packets_a_second(void **state)
{
	for (unsigned seed = 0; seed < 8; seed++) {
		kind = seed % 2 ? CO_WRITE : CO_READ;
		steady_cluster(3, seed < 4 ? 1 : 2, seed, count_packets);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_in_two_seconds_costs_twelve_packets_a_second),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
