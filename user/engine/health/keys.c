/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/keys.h"

#include <stdio.h>
#include <string.h>

static bool lacks_key(const struct host_view *h, const char *volume)
{
	return host_lists_volume(h, "keyless", volume);
}

static bool is_witness(const struct host_view *h)
{
	return !strcmp(h->role, "witness");
}

static bool may_have_key(const struct host_view *h, const char *volume)
{
	return !lacks_key(h, volume) && (!is_witness(h) || json_object_get(h->report, "keyless"));
}

static unsigned count_holders(const struct host_views *all, const char *volume)
{
	unsigned n = 0;

	FOR_EACH (h, *all)
		n += may_have_key(h, volume);
	return n;
}

/* NULL unless all others lack it. A host that does not say may have it. */
static const struct host_view *find_only_holder(const struct host_views *all, const char *volume)
{
	if (all->n < 2 || count_holders(all, volume) != 1)
		return NULL;
	FOR_EACH (h, *all)
		if (json_object_get(h->report, "keyless") && !lacks_key(h, volume))
			return h;
	return NULL;
}

bool keys_depend_on(const struct host_views *all, const char *volume, const char *host)
{
	bool has_it = false, any_lacks = false;

	FOR_EACH (h, *all) {
		if (lacks_key(h, volume))
			any_lacks = true;
		else if (!strcmp(h->name, host))
			has_it = may_have_key(h, volume);
		else if (json_object_get(h->report, "keyless"))
			return false;
	}
	return has_it && any_lacks;
}

static bool is_listed(const char *host, const char *const *names, size_t n)
{
	while (n--)
		if (!strcmp(names[n], host))
			return true;
	return false;
}

/* If no host has it, Kubernetes or a program may bring its own. */
enum health diagnose_keys(struct findings *l, struct findings *notes, const struct host_views *all,
			  const char *volume, const char *const *standbys, size_t n)
{
	const struct host_view *only = find_only_holder(all, volume);
	enum finding_code code = FINDING_HOST_LACKS_KEY;
	char lacking[256] = "";

	FOR_EACH (h, *all) {
		const size_t len = strlen(lacking);

		if (lacks_key(h, volume) && !is_witness(h) &&
		    (only || !n || is_listed(h->name, standbys, n)))
			snprintf(lacking + len, sizeof(lacking) - len, "%s%s", len ? ", " : "",
				 h->name);
	}
	if (!*lacking)
		return HEALTH_GOOD;
	if (only)
		code = FINDING_KEY_ON_ONE_HOST;
	else if (n && count_holders(all, volume))
		code = FINDING_STANDBY_LACKS_KEY;
	else
		l = notes;
	findings_about(l, "volume", volume, HEALTH_GOOD);
	findings_add(
		l, code,
		&(struct finding_args){.reason = lacking, .address = only ? only->name : NULL});
	return code == FINDING_HOST_LACKS_KEY ? HEALTH_GOOD : HEALTH_DEGRADED;
}
