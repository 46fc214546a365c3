/* SPDX-License-Identifier: BSD-2-Clause */
/* host serve: the owner of the network ports, and of their flow rules. */
#include "cmd/host.h"
#include "ops/host/apply.h"
#include "ops/host/owner.h"
#include "sys/io/clock.h"
#include "sys/io/log.h"

#define RULES_RETRY_MS 20000 /* disks and addresses may appear late */

static void log_line(void *ctx, const char *line)
{
	log_info("%s", line + (line[0] == '#' ? 2 : 0));
}

/* False = try again later. */
static bool restore_rules(struct cli *c, struct nics *n, bool is_first)
{
	struct apply a = {.tell = log_line};

	if (nics_are_paused(n) || !host_restore_rules(c, &a))
		return true;
	if (is_first)
		log_warn("no flow rules yet: %s; the nodes are slower until then", a.why);
	return false;
}

int cmd_host_serve(struct cli *c)
{
	struct nics n = {.conf = &c->conf, .config = c->line.config, .tell = log_line};
	struct nic_owner *owner;
	int64_t retry_at;
	bool has_rules;

	log_open(LOG_HOST, "nics", false);
	process_catch_stop();
	owner = nic_owner_open(&n);
	if (!owner)
		return cli_fail(c, "%s", n.why);
	has_rules = restore_rules(c, &n, true);
	retry_at = clock_now_ms() + RULES_RETRY_MS;
	log_ready("owner of the NICs");
	while (!process_is_stopping()) {
		nic_owner_turn(owner);
		if (has_rules || clock_now_ms() < retry_at)
			continue;
		has_rules = restore_rules(c, &n, false);
		retry_at = clock_now_ms() + RULES_RETRY_MS;
	}
	nic_owner_close(owner);
	return CMD_OK;
}
