/* SPDX-License-Identifier: BSD-2-Clause */
/* What a portal knows, for tests and fuzz targets. Only "web" and "safe" have the volume. */
#ifndef XBD_TEST_PUBLISHED_VOLUME_H
#define XBD_TEST_PUBLISHED_VOLUME_H

#include <stdbool.h>

#include <jansson.h>

#define VOLUME_UUID "00000000-0000-4000-8000-000000000001"
#define SECRET_HEX  "0101010101010101010101010101010101010101010101010101010101010101"

static inline json_t *make_publications(void)
{
	json_t *clients = json_array();

	for (const char *const *name = (const char *const[]){"web", "safe", "other", NULL}; *name;
	     name++)
		json_array_append_new(clients,
				      json_pack("{s:s, s:s+, s:s, s:i, s:s, s:b, s:b}", "name",
						*name, "nqn", "nqn.", *name, "secret", SECRET_HEX,
						"since", 1, "addresses", "10.0.0.0/24", "tls",
						**name == 's', "nbd", **name == 's'));
	return json_pack("{s:b, s:{s:o, s:[{s:s, s:[s, s]}]}, s:{s:{s:s, s:s, s:i, s:[s, s], s:[s, "
			 "s]}}, s:{s:{s:[s, s]}}}",
			 "current", true, "record", "clients", clients, "grants", "volume",
			 VOLUME_UUID, "clients", "web", "safe", "volumes", VOLUME_UUID, "name",
			 "vol", "uuid", VOLUME_UUID, "rank", 1, "standbys", "h1", "h2", "clients",
			 "web", "safe", "portals", "h1", "addresses", "192.168.0.1/24",
			 "10.0.0.1/24");
}

#endif
