/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define WANTS_DIR  UNITS_DIR "/multi-user.target.wants/"
#define NAME_BYTES 160

bool unit_revive_export(const char *volume)
{
	char unit[NAME_BYTES], standby[NAME_BYTES];
	char *running;

	snprintf(unit, sizeof(unit), "xbd-*export@%s.service", volume);
	snprintf(standby, sizeof(standby), "xbd-standby@%s.service", volume);
	running = unit_query((const char *[]){"systemctl", "list-units", "--no-legend",
					      "--state=active,activating", unit, standby, NULL});
	if (running) {
		free(running);
		return false;
	}
	snprintf(unit, sizeof(unit), "xbd-export@%s.service", volume);
	cli_note("volume %s is mapped but not exported: starting its export", volume);
	free(unit_query((const char *[]){
		"systemctl", "--no-block", "--job-mode=ignore-dependencies", "start",
		unit_control("is-enabled", standby) ? unit : standby, NULL}));
	return true;
}

void unit_disable_volume(const char *volume, const char *successor)
{
	static const char *const templates[] = {"xbd-map", "xbd-export", "xbd-standby"};
	char unit[NAME_BYTES], link[NAME_BYTES + sizeof(WANTS_DIR)];
	struct stat st;

	for (size_t i = 0; i < sizeof(templates) / sizeof(templates[0]); i++) {
		snprintf(unit, sizeof(unit), "%s@%s.service", templates[i], volume);
		snprintf(link, sizeof(link), WANTS_DIR "%s", unit);
		if (lstat(link, &st))
			continue;
		unit_stop(templates[i], volume);
		cli_note("%s %s", unit_control("disable", unit) ? "could not disable" : "disabled",
			 unit);
		if (!successor)
			continue;
		snprintf(unit, sizeof(unit), "%s@%s.service", templates[i], successor);
		cli_note(unit_control("enable", unit) ? "could not enable %s"
						      : "enabled %s, which is not started yet",
			 unit);
	}
}
