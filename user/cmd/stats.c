/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/daemons.h"
#include "control/query/workers.h"
#include "base/json_text.h"
#include "cmd/status.h"
#include "observe/metrics/tables.h"

static const char *text_of(const struct counter_row *rows, const char *key)
{
	for (; rows->key; rows++)
		if (!strcmp(rows->key, key))
			return rows->text;
	return ""; /* a counter of another version: there is no text for it */
}

/* All numbers of o that are not 0. Returns how many were printed. */
static unsigned print_numbers(const json_t *o, const struct counter_row *rows, const char *title)
{
	unsigned n = 0;
	const char *key;
	json_t *v;

	json_object_foreach((json_t *)o, key, v)
	{
		if (!json_is_integer(v) || !json_integer_value(v))
			continue;
		if (!n++)
			printf("\n%s\n", title);
		printf("%16lld  %-16s %s\n", (long long)json_integer_value(v), key,
		       text_of(rows, key));
	}
	return n;
}

/* How packets came in: the share that the XDP program gave to AF_XDP sockets. */
static void print_share(const json_t *net)
{
	long long xsk = daemon_number(net, "rx_xsk"), udp = daemon_number(net, "rx_udp");

	if (xsk + udp > 0)
		printf("%15.1f%%  %-16s packets steered by XDP to AF_XDP (mode %s)\n",
		       100.0 * (double)xsk / (double)(xsk + udp), "", get_text(net, "mode"));
}

/*
 * How often a node's daemon copies data between network and disk, per byte; what the kernel copies
 * comes on top, and is what AF_XDP zero-copy and direct I/O save.
 */
static void print_copies(const json_t *answer)
{
	const json_t *net = json_object_get(answer, "net"), *disk = json_object_get(answer, "disk");
	long long data = daemon_number(net, "data_bytes");
	long long copied = daemon_number(net, "copied_bytes") +
			   daemon_number(disk, "copied_bytes") +
			   daemon_number(json_object_get(answer, "replica"), "copied_bytes");

	if (disk && data > 0)
		printf("%15.1f%%  %-16s of the data was copied between network and disk\n",
		       100.0 * (double)copied / (double)data, "");
}

static void print_daemon(const struct reports *all, const struct report *r)
{
	const json_t *answer = r->reply, *o;
	unsigned n = 0;

	printf("%s %s", r->kind, r->name);
	if (!answer) {
		printf(": no reply: %s\n", r->why);
		return;
	}
	printf(", up for %lld s\n", daemon_number(answer, "uptime_ms") / 1000);
	o = daemons_find_sharer(all, r, "net") == r ? json_object_get(answer, "net") : NULL;
	for (const struct counter_section *s = counter_sections; s->key; s++) {
		const struct report *first = daemons_find_sharer(all, r, s->key);
		const char *title = daemon_shares_counters(r, s->key)
					    ? FORMAT("%s, shared by volumes of worker %s", s->title,
						     get_text(answer, "worker"))
					    : s->title;

		if (first != r) {
			printf("\n%s: see export %s\n", title, first->name);
			continue;
		}
		n += print_numbers(json_object_get(answer, s->key), s->rows, title);
		if (!strcmp(s->key, "net")) {
			print_share(o);
			print_copies(answer);
		}
	}
	n += print_numbers(json_object_get(o, "verdict"), counter_verdicts, "packet verdicts, all");
	n += print_numbers(json_object_get(o, "verdict_xdp"), counter_verdicts,
			   "packet verdicts, in the XDP program");
	if (!n)
		puts("  all counters are zero");
}

int cmd_stats(struct cli *c)
{
	struct reports daemons;
	int err = status_query(c, &daemons, c->line.arg[0], "stats");

	if (!err && c->line.json)
		cli_json(c, c->line.nargs && daemons.n == 1
				    ? status_reply_json(daemons.at)
				    : json_pack("{s:o, s:o}", "exports",
						status_replies_json(&daemons, true), "nodes",
						status_replies_json(&daemons, false)));
	else if (!err && !daemons.n)
		printf("no xbd daemon has a control socket in %s\n", c->conf.run_dir);
	FOR_EACH (r, daemons) {
		if (!r->reply) /* a script must not mistake it for zeroes */
			err = CMD_FAILED;
		if (c->line.json)
			continue;
		if (r != daemons.at)
			putchar('\n');
		print_daemon(&daemons, r);
	}
	reports_free(&daemons);
	return err;
}
