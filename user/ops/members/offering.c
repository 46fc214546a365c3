/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/offering.h"

#include "control/query/service.h"
#include "ops/members/members.h"
#include "ops/unit.h"

#define START_MS 60000u
#define PAUSE_MS 500u

bool offering_is_expected(const struct site *s)
{
	return get_flag(s->roster, "service") && s->self &&
	       strcmp(get_text(s->self, "role"), "witness") && !unit_is_masked(SERVICE_UNIT);
}

int offering_follow(struct site *s)
{
	if (!offering_is_expected(s) || !SYSTEMCTL(s, "is-enabled", SERVICE_UNIT))
		return 0;
	/* In this order, so that an agent which dies in between repeats both. */
	if (SYSTEMCTL(s, "--no-block", "start", SERVICE_UNIT) ||
	    SYSTEMCTL(s, "enable", SERVICE_UNIT))
		return site_fail(s, -EIO, "cannot start " SERVICE_UNIT);
	return 0;
}

bool offering_is_awaited(const struct site *s)
{
	return offering_is_expected(s) && !service_runs(s->conf.run_dir);
}

static int set_flag(struct site *s, json_t *roster, void *unused)
{
	SET_FIELDS(roster, "{s:b}", "service", true);
	return !get_flag(s->roster, "service");
}

static int check_versions(struct site *s)
{
	json_auto_t *replies = site_ask_agents(s, NULL, NULL);

	FOR_HOSTS (h, s->roster) {
		const json_t *reply = json_object_get(replies, get_text(h, "name"));

		if (reply && !json_object_get(reply, "awaits_service"))
			return site_fail(s, -EOPNOTSUPP,
					 "host %s runs an older version: install the new packages "
					 "there, and run \"xbd cluster upgrade\"",
					 get_text(h, "name"));
	}
	return 0;
}

/* 0, -EAGAIN, or -EHOSTDOWN if only hosts that do not respond are missing. */
static int check_services(struct site *s)
{
	json_auto_t *replies = site_ask_agents(s, NULL, NULL);
	int err = 0;

	FOR_HOSTS (h, s->roster) {
		const char *name = get_text(h, "name");
		const json_t *reply = json_object_get(replies, name);

		if (!reply)
			err = site_fail(s, -EHOSTDOWN,
					"%s does not respond: its service starts when it is back",
					name);
		else if (get_number(reply, "version") < get_number(s->roster, "version") ||
			 get_flag(reply, "awaits_service"))
			return site_fail(
				s, -EAGAIN,
				"the export service on %s has not started: see \"journalctl "
				"-u xbd-agent -u xbd-volumes\" there",
				name);
	}
	return err;
}

int members_enable_service(struct site *s)
{
	struct deadline d = {.timeout_ms = START_MS, .pause_ms = PAUSE_MS};
	int err = site_load_member(s) ?: site_refresh(s) ?: check_versions(s);

	if (err || (err = site_edit(s, set_flag, NULL)))
		return err;
	while ((err = check_services(s)) == -EAGAIN && !cluster_wait(&s->cl, &d))
		;
	if (err == -EHOSTDOWN)
		cluster_note(&s->cl, "%s", s->cl.why);
	return err == -EHOSTDOWN ? 0 : err;
}
