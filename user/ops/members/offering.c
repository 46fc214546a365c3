/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/offering.h"

#include "control/query/service.h"
#include "ops/unit.h"

bool offering_is_expected(const struct site *s)
{
	return s->self && strcmp(get_text(s->self, "role"), "witness") &&
	       !unit_is_masked(SERVICE_UNIT);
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
