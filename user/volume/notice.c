/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/notice.h"

#include <stdio.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "control/text.h"
#include "engine/health/finding.h"
#include "engine/health/relay.h"

#define END_MS	     500
#define FINDINGS_MAX 6u /* they fit in META_LOCK_TEXT_MAX */

static uint32_t hash_text(uint32_t sum, const char *text)
{
	return crc32c(sum, text, strlen(text));
}

struct lock_keeper *notice_new_keeper(const struct xbd_conf *conf)
{
	return lock_keeper_new(conf, &(struct lock_keeper_options){.end_ms = END_MS});
}

/* A restarted export has the same two locks. */
struct lock_holder *notice_new(struct lock_keeper *keeper, const struct xbd_conf *conf,
			       const char *volume)
{
	struct lock_holder_options o = {.owns_keeper = !keeper};
	char host[XBD_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	snprintf(o.stem[0], sizeof(o.stem[0]), NOTICE_PREFIX "%08x-%08x", hash_text(0, volume),
		 hash_text(hash_text(0, host), conf->run_dir));
	return lock_holder_new(keeper ?: notice_new_keeper(conf), &o);
}

static json_t *select_findings(const json_t *findings)
{
	json_t *list = json_array(), *f;
	size_t i;

	json_array_foreach(findings, i, f)
	{
		const char *level, *code, *cause, *remedy, *node = NULL;

		if (!json_unpack(f, "{s:s, s:s, s:s, s:s, s?s}", "level", &level, "code", &code,
				 "cause", &cause, "remedy", &remedy, "node", &node) &&
		    !strcmp(level, health_words[HEALTH_DOWN]) &&
		    json_array_size(list) < FINDINGS_MAX)
			json_array_append_new(list, json_pack("{s:s, s:s*, s:s, s:s}", "code", code,
							      "node", node, "cause", cause,
							      "remedy", remedy));
	}
	return list;
}

bool notice_set(struct lock_holder **n, const struct xbd_conf *conf, const char *volume,
		const json_t *findings, const struct xbd_uuid *used)
{
	json_auto_t *list = select_findings(findings), *o = NULL;
	char host[XBD_NAME_MAX + 1] = "", *text = NULL;
	bool is_set;

	if (json_array_size(list) || used) {
		(void)gethostname(host, sizeof(host) - 1);
		*n = *n ?: notice_new(NULL, conf, volume);
		o = json_pack("{s:s, s:s, s:s, s:O, s:s*}", "volume", volume, "host", host,
			      "run_dir", conf->run_dir, "findings", list, NOTICE_USED,
			      used ? UUID_TEXT(used) : NULL);
		text = json_dumps(o, JSON_COMPACT);
	}
	is_set = *n && !lock_holder_set(*n, text ?: "") && json_array_size(list);
	free(text);
	return is_set;
}

bool notice_set_waiting(struct lock_holder **n, const struct xbd_conf *conf, const char *volume,
			const char *why, const struct xbd_uuid *used)
{
	struct finding f =
		finding_make(FINDING_EXPORT_WAITING, &(struct finding_args){.reason = why});
	json_t *list = findings_json(&(struct findings){.at = &f, .n = why != NULL});
	bool is_set = notice_set(n, conf, volume, list, used);

	json_decref(list);
	return is_set;
}
