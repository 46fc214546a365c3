/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/volume_rates.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "control/query/daemons.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"

#define FILE_PATH      "%s/volume-rates.json"
#define FILE_BYTES_MAX (16u << 20)
#define WINDOW_MS      3000 /* at least */
#define EXPIRE_MS      30000

static json_int_t count_ops(const json_t *sample)
{
	return daemon_number(json_object_get(sample, "read"), "ops") +
	       daemon_number(json_object_get(sample, "write"), "ops");
}

/* Another host's sample is repeated until the next one arrives. */
static json_t *follow_volume(json_t *old, const json_t *sample)
{
	const json_int_t ms = daemon_number(sample, "uptime_ms") - daemon_number(old, "uptime_ms");
	const json_int_t ops = count_ops(sample) - daemon_number(old, "ops");
	const bool continues = old && ms >= 0 && ops >= 0 &&
			       !strcmp(get_text(old, "source"), get_text(sample, "source"));

	if (continues && ms < WINDOW_MS)
		return json_incref(old);
	return json_pack("{s:s, s:I, s:I, s:O*, s:o*}", "source", get_text(sample, "source"),
			 "uptime_ms", (json_int_t)daemon_number(sample, "uptime_ms"), "ops",
			 count_ops(sample), "clients", json_object_get(sample, "clients"), "iops",
			 continues ? json_integer((ops * 1000 + ms / 2) / ms) : NULL);
}

json_t *volume_rates_update(json_t *rates, const json_t *samples)
{
	json_t *next = json_object();

	/* After a handover, the former owner's sample lingers for some seconds. */
	FOR_ITEMS (sample, samples) {
		const char *name = get_text(sample, "name");
		const json_t *rival = json_object_get(next, name);

		if (!rival ||
		    (!daemon_number(rival, "clients") && daemon_number(sample, "clients")))
			json_object_set_new(next, name,
					    follow_volume(json_object_get(rates, name), sample));
	}
	json_decref(rates);
	return next;
}

void volume_rates_save(const char *run_dir, json_t *rates)
{
	json_auto_t *o =
		json_pack("{s:I, s:O}", "at_ms", (json_int_t)clock_now_ms(), "volumes", rates);
	char path[PATH_MAX];
	struct new_file f;

	snprintf(path, sizeof(path), FILE_PATH, run_dir);
	if (!o) {
		(void)unlink(path);
	} else if (!file_begin(&f, AT_FDCWD, path, NULL, 0640)) {
		(void)fchmod(f.fd, 0640); /* despite the unit's umask */
		(void)json_dumpf(o, f.out, JSON_COMPACT);
		(void)file_commit(&f, FILE_NO_SYNC);
	}
}

json_t *volume_rates_load(const char *run_dir)
{
	json_auto_t *o = NULL;
	char path[PATH_MAX], *text;

	snprintf(path, sizeof(path), FILE_PATH, run_dir);
	text = foreign_read(path, FILE_BYTES_MAX);
	o = text ? json_loads(text, 0, NULL) : NULL;
	free(text);
	if (llabs(clock_now_ms() - daemon_number(o, "at_ms")) > EXPIRE_MS)
		return NULL;
	return json_incref(json_object_get(o, "volumes"));
}
