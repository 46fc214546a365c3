/* SPDX-License-Identifier: BSD-2-Clause */
/* The settings that change while daemons run: where the metadata is, and the credentials for it. */
#include <stdlib.h>
#include <string.h>

#include "control/meta/meta.h"

bool meta_names_etcd(const char *location)
{
	return !strncmp(location, "etcd:", strlen("etcd:"));
}

bool meta_reload_settings(struct conf_etcd *e)
{
	struct xbd_conf *now = *e->source ? malloc(sizeof(*now)) : NULL;
	bool has_changed = false;

	if (now)
		conf_defaults(now);
	if (now && !conf_load(e->source, now, NULL, 0) && *now->etcd.source) {
		has_changed = strcmp(now->meta, e->source_meta);
		now->etcd.timeout_ms = e->timeout_ms;
		if (meta_names_etcd(e->source_meta)) /* another prefix is another cluster */
			memcpy(now->etcd.prefix, e->prefix, sizeof(e->prefix));
		*e = now->etcd;
	}
	free(now);
	return has_changed;
}

const char *meta_update_location(const char *location, struct conf_etcd *e)
{
	bool is_setting = !strcmp(location, e->source_meta);

	return meta_reload_settings(e) && is_setting && meta_names_etcd(e->source_meta)
		       ? e->source_meta
		       : location;
}
