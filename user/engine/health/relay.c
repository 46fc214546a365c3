/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/relay.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/json_items.h"
#include "base/json_text.h"

/* An export that serves no I/O publishes a notice itself. */
bool finding_is_host_only(const struct finding *f)
{
	switch (f->code) {
	case FINDING_DAEMON_EXITED:
	case FINDING_DAEMON_UNRESPONSIVE:
	case FINDING_DAEMON_DENIED:
	case FINDING_DAEMON_QUERY_FAILED:
	case FINDING_CHECK_FAILED:
	case FINDING_SERVICE_NOT_RUNNING:
	case FINDING_BACKUP_TIMER_STOPPED:
	case FINDING_DEVICE_STALE:
	case FINDING_DEVICE_WAITING:
	case FINDING_SWAP_ON_VOLUME:
	case FINDING_STORE_NOT_RUNNING:
	case FINDING_STORE_NO_SPACE:
	case FINDING_VERSION_MISMATCH:
	case FINDING_KEY_NOT_SET:
	case FINDING_ETCD_CERTIFICATE_INVALID:
	case FINDING_TLS_FILES_INVALID:
	case FINDING_CERTIFICATE_EXPIRING:
	case FINDING_CERTIFICATE_EXPIRED:
	case FINDING_CRL_EXPIRED:
	case FINDING_STORE_FULL:
	case FINDING_STORE_RESERVED:
	case FINDING_STORE_NEARLY_FULL:
	case FINDING_COPY_PAUSED:
	case FINDING_SCRUB_OVERDUE:
	case FINDING_EXPORT_ADDRESS_GONE:
	case FINDING_FLATTEN_STALLED:
	case FINDING_REQUESTS_THROTTLED:
	case FINDING_BOOK_UNREADABLE:
	case FINDING_WRITE_LOST:
	case FINDING_NODE_DISK_SLOW:
	case FINDING_NODE_DISK_FOREIGN:
	case FINDING_NODE_TOO_OLD:
	case FINDING_NODE_DROPS_DATA:
	case FINDING_PATH_SILENT:
	case FINDING_PATH_FOREIGN:
	case FINDING_PACKETS_BEING_DAMAGED:
		return true;
	default:
		return false;
	}
}

/* A busy daemon misses one short timeout now and then, and clients wait during a restart. */
static bool is_confirmed(const struct finding *f, const json_t *before, json_t *now)
{
	char key[sizeof(f->kind) + sizeof(f->name) + 1];

	if (finding_table[f->code].severity != HEALTH_UNKNOWN &&
	    f->code != FINDING_DEVICE_WAITING && f->code != FINDING_SERVICE_NOT_RUNNING)
		return true;
	snprintf(key, sizeof(key), "%s/%s", f->kind, f->name);
	json_object_set_new(now, key, json_true());
	return json_object_get(before, key);
}

static json_t *encode_finding(const struct finding *f)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "code", finding_table[f->code].code,
			 "kind", f->kind, "name", f->name, "node", f->node, "level",
			 severity_word(f->level), "cause", f->cause, "remedy", f->remedy);
}

json_t *relay_encode(const struct findings *l, size_t max, json_t **failed)
{
	json_auto_t *before = *failed, *repeated = json_array();
	bool has_code[FINDING_COUNT] = {0};
	json_t *list = json_array();

	*failed = json_object();
	for (enum health level = HEALTH_DOWN; level > HEALTH_NOTE; level--)
		FOR_EACH (f, *l) {
			if (f->level != level || !finding_is_host_only(f) ||
			    !is_confirmed(f, before, *failed))
				continue;
			json_array_append_new(has_code[f->code] ? repeated : list,
					      encode_finding(f));
			has_code[f->code] = true;
		}
	json_array_extend(list, repeated);
	while (json_array_size(list) > max)
		json_array_remove(list, json_array_size(list) - 1);
	return list;
}

static struct finding *add_foreign(struct findings *l, enum finding_code code, const char *host,
				   const json_t *o)
{
	char where[XBD_NAME_MAX + 16];
	struct finding *f;

	snprintf(where, sizeof(where), "on host %s", host);
	f = findings_add(
		l, code,
		&(struct finding_args){.context = where,
				       .node = get_text(o, "node"),
				       .cause = json_string_value(json_object_get(o, "cause"))});
	if (f && json_object_get(o, "remedy"))
		text_copy_sanitized(f->remedy, sizeof(f->remedy), get_text(o, "remedy"));
	return f;
}

/*
 * A finding takes on the health of its daemon, but "down" does not count here: an export's notice
 * reports that without a delay, and a node is rated by its volumes.
 * diagnose_exited_exports() rates an export that has exited, as it does on that export's host.
 */
static enum health decode_level(enum finding_code code, const char *kind, const json_t *o)
{
	enum health level = health_parse(get_text(o, "level"));

	if (code == FINDING_DAEMON_EXITED && !strcmp(kind, "export"))
		return HEALTH_DOWN;
	if (code == FINDING_SERVICE_NOT_RUNNING && !strcmp(kind, "host")) /* it has no notice */
		return level;
	return level == HEALTH_DOWN && code != FINDING_PROBLEM_NOT_KNOWN ? HEALTH_NOTE : level;
}

static const char *decode_kind(const json_t *o)
{
	const char *kind = get_text(o, "kind");

	return strcmp(kind, "node") && strcmp(kind, "host") ? "export" : kind;
}

void relay_decode(struct findings *l, const char *host, const json_t *o)
{
	enum finding_code code =
		finding_find_code(get_text(o, "code")) ?: FINDING_PROBLEM_NOT_KNOWN;
	const char *kind = decode_kind(o), *name = get_text(o, "name");
	struct finding *known = findings_find(l, code, kind, name);
	enum health level = decode_level(code, kind, o);

	findings_about(l, kind, name, level);
	if (known)
		known->level = health_worse(known->level, level);
	else
		(void)add_foreign(l, code, host, o);
}

static void read_notice(struct findings *l, const json_t *notice, const struct relay_reader *r,
			struct volume_views *volumes)
{
	const char *volume = get_text(notice, "volume"), *host = get_text(notice, "host");

	if (!*volume && !r->volume) {
		findings_about(l, "host", r->hostname, HEALTH_GOOD);
		FINDINGS_ADD(l, CHECK_FAILED, .other = "an export that reports a problem",
			     .reason = "its notice in the metadata cannot be decoded");
	}
	if (!*volume || (r->volume && strcmp(r->volume, volume)) ||
	    (!strcmp(host, r->hostname) && !strcmp(get_text(notice, "run_dir"), r->run_dir)))
		return;
	findings_about(l, "export", volume, HEALTH_DOWN);
	FOR_ITEMS (o, json_object_get(notice, "findings")) {
		enum finding_code code =
			finding_find_code(get_text(o, "code")) ?: FINDING_EXPORT_DOWN;

		(void)add_foreign(l, code, host, o);
		FOR_EACH (v, *volumes) /* an export that waits is not the owner */
			if (code != FINDING_EXPORT_WAITING && !strcmp(v->name, volume))
				v->health = HEALTH_DOWN;
	}
}

static void read_problem(struct findings *l, const json_t *o, const struct relay_reader *r)
{
	const struct finding f = {.code = finding_find_code(get_text(o, "code"))};
	const char *host = get_text(o, "host"), *run_dir = get_text(o, "run_dir");
	const bool is_own = !strcmp(host, r->name) && !strcmp(run_dir, r->run_dir);

	if (!is_own && (!f.code || finding_is_host_only(&f)))
		relay_decode(l, host, o);
}

static bool has_prefix(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

void diagnose_locks(struct findings *l, json_t *locks, const struct relay_reader *reader,
		    struct volume_views *volumes)
{
	const char *name;
	json_t *text;

	json_object_foreach(locks, name, text)
	{
		if (has_prefix(name, NOTICE_PREFIX))
			read_notice(l, text, reader, volumes);
	}
	/* The CSI driver takes a device in the findings about one volume for that of its own host.
	 */
	if (reader->volume)
		return;
	json_object_foreach(locks, name, text)
	{
		if (has_prefix(name, NOTIFIER_LOCK_PREFIX))
			FOR_ITEMS (o, json_object_get(json_object_get(text, "about"), "problems"))
				read_problem(l, o, reader);
	}
}
