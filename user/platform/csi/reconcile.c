/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/reconcile.h"

#include <ctype.h>
#include <time.h>

#include "platform/csi/api.h"
#include "platform/csi/claims.h"
#include "platform/csi/objects.h"
#include "platform/csi/volumes.h"
#include "sys/io/clock.h"

#define REPEAT_S  1800 /* Kubernetes keeps an event for an hour */
#define BUDGET_MS 5000 /* for labels and events, which must not delay a failover */

static int read_index(struct call *c, json_t **index)
{
	json_auto_t *attachments = NULL, *volumes = NULL;
	/* In this order, an attachment's volume is always among them. */
	int code = api_list(c, &attachments, "/apis/storage.k8s.io/v1/volumeattachments", "")
			   ?: api_list(c, &volumes, "/api/v1/persistentvolumes", "");

	*index = code ? NULL : claims_index(volumes, attachments);
	return code ?: *index ? GRPC_OK : FAIL(c, GRPC_RESOURCE_EXHAUSTED, "out of memory");
}

static bool has_owner(const json_t *volume)
{
	return strcmp(get_text(volume, "state"), "not exported");
}

static int correct_hosts(struct call *c, const char *id, json_t *record, const json_t *entry,
			 bool is_in_use)
{
	json_auto_t *hosts = claims_choose_hosts(entry, AT(record, "standbys"), is_in_use);
	int code;

	if (!hosts || json_equal(hosts, AT(record, "standbys")))
		return GRPC_OK;
	code = volume_set_hosts(c, id, record, hosts);
	if (code)
		return code;
	fprintf(stderr, "xbd-csi: volume %s: its hosts are now those of its attachments\n", id);
	json_object_set(record, "standbys", hosts);
	return GRPC_OK;
}

void reconcile_volume(const struct call *c, const char *id, json_t *info, bool keeps_users)
{
	struct call own = {.settings = c->settings};
	json_auto_t *index = NULL;

	if (c->settings->api && !read_index(&own, &index))
		(void)correct_hosts(&own, id, info, AT(index, id), keeps_users && has_owner(info));
}

static int correct_label(struct call *c, const json_t *volume, const json_t *claim)
{
	json_auto_t *label =
		json_sprintf("%s/%s", get_text(claim, "namespace"), get_text(claim, "name"));

	if (!label || json_equal(label, AT(volume, "label")))
		return GRPC_OK;
	return run_xbd(c, NULL,
		       WORDS("volume", "set", get_text(volume, "name"), "--label", text_of(label)));
}

/* Both controllers choose the same name, so only one event is made in each period. */
static int report_fault(struct call *c, const json_t *status, const json_t *volume,
			const json_t *claim, json_t *posted)
{
	const struct claim_notice n = claims_judge(status, volume);
	char name[128];
	int code;

	if (!n.reason)
		return GRPC_OK;
	snprintf(name, sizeof(name), "xbd-csi.%s.%s.%lld", get_text(claim, "uid"), n.reason,
		 (long long)get_number(posted, "period"));
	for (char *at = name; *at; at++)
		*at = (char)tolower((unsigned char)*at);
	if (AT(posted, name))
		return GRPC_OK;
	code = api_post_warning(c, &(struct api_warning){.name = name,
							 .kind = "PersistentVolumeClaim",
							 .subject = claim,
							 .reason = n.reason,
							 .message = n.message});
	if (code && code != GRPC_ABORTED)
		return code;
	json_object_set_new(posted, name, json_true());
	return GRPC_OK;
}

static void begin_period(json_t **posted)
{
	json_int_t period = time(NULL) / REPEAT_S;

	if (get_number(*posted, "period") == period)
		return;
	json_decref(*posted);
	*posted = json_pack("{s:I}", "period", period);
}

int reconcile_all(struct call *c, const json_t *status, json_t **posted)
{
	json_auto_t *records = NULL, *index = NULL, *is_closed = json_object();
	const json_t *volumes = AT(status, "cluster", "volumes");
	int code = run_xbd(c, &records, WORDS("volume", "list")) ?: read_index(c, &index);
	int64_t deadline;

	if (code)
		return code;
	FOR_ITEMS (volume, volumes)
		if (!has_owner(volume))
			json_object_set_new(is_closed, get_text(volume, "name"), json_true());
	FOR_ITEMS (record, AT(records, "volumes")) {
		const char *id = get_text(record, "name");

		code = correct_hosts(c, id, record, AT(index, id), !AT(is_closed, id)) ?: code;
	}
	begin_period(posted);
	deadline = clock_now_ms() + BUDGET_MS;
	FOR_ITEMS (volume, volumes) {
		const json_t *claim = AT(index, get_text(volume, "name"), "claim");

		if (claim && clock_now_ms() < deadline)
			code = report_fault(c, status, volume, claim, *posted)
				       ?: correct_label(c, volume, claim)
				       ?: code;
	}
	return code;
}
