/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/volumes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/json_items.h"
#include "sys/config/paths.h"
#include "sys/io/file.h"

#define KEY_MIN	       32u
#define CONDITION_MAX  1024u
#define HOSTS_TEXT_MAX 2048u /* more than xbd permits */

static int check_id(struct call *c, const char *id)
{
	return name_is_valid(id) ? GRPC_OK : FAIL(c, GRPC_NOT_FOUND, "no volume \"%s\"", id);
}

int volume_get(struct call *c, const char *id, json_t **info)
{
	*info = NULL;
	return check_id(c, id) ?: run_xbd(c, info, WORDS("volume", "info", id));
}

size_t volume_count_attached(const json_t *info)
{
	return json_array_size(json_object_get(info, "standbys"));
}

static const char *get_host(const json_t *info, size_t i)
{
	return json_string_value(json_array_get(json_object_get(info, "standbys"), i)) ?: "";
}

const char *volume_attached_host(const json_t *info)
{
	return get_host(info, 0);
}

bool volume_is_attached(const json_t *info, const char *host)
{
	for (size_t i = 0; i < volume_count_attached(info); i++)
		if (!strcmp(get_host(info, i), host))
			return true;
	return false;
}

static const char *join_hosts(const json_t *hosts, char list[HOSTS_TEXT_MAX], const char *none)
{
	size_t at = 0;

	for (size_t i = 0; i < json_array_size(hosts) && at < HOSTS_TEXT_MAX; i++)
		at += (size_t)snprintf(list + at, HOSTS_TEXT_MAX - at, "%s%s", at ? "," : "",
				       json_string_value(json_array_get(hosts, i)) ?: "");
	return at ? list : none;
}

int volume_set_hosts(struct call *c, const char *id, const json_t *info, const json_t *hosts)
{
	char list[HOSTS_TEXT_MAX], expect[HOSTS_TEXT_MAX + 16];

	snprintf(expect, sizeof(expect), "--expect=%s",
		 join_hosts(json_object_get(info, "standbys"), list, "-"));
	return run_xbd(c, NULL,
		       WORDS("volume", "standby", id, join_hosts(hosts, list, "--none"), expect,
			     "--no-start"));
}

int volume_change_hosts(struct call *c, const char *id, const json_t *info, const char *removed,
			const char *added)
{
	json_auto_t *hosts = json_array();
	int err = 0;

	for (size_t i = 0; i < volume_count_attached(info); i++)
		if (!removed || (*removed && strcmp(get_host(info, i), removed)))
			err |= json_array_append_new(hosts, json_string(get_host(info, i)));
	if (added)
		err |= json_array_append_new(hosts, json_string(added));
	return err ? FAIL(c, GRPC_RESOURCE_EXHAUSTED, "out of memory")
		   : volume_set_hosts(c, id, info, hosts);
}

bool volume_has_warning(const json_t *info, const char *code)
{
	const json_t *warnings = json_object_get(info, "warnings");

	for (size_t i = 0; i < json_array_size(warnings); i++)
		if (!strcmp(get_text(json_array_get(warnings, i), "code"), code))
			return true;
	return false;
}

bool volume_is_fenced_here(const json_t *info)
{
	return volume_has_warning(info, "EXPORT_FENCED") ||
	       volume_has_warning(info, "DEVICE_STALE");
}

static bool has_level(const json_t *info, const char *level)
{
	FOR_ITEMS (warning, json_object_get(info, "warnings"))
		if (!strcmp(get_text(warning, "level"), level))
			return true;
	return false;
}

static bool is_abnormal(const json_t *info)
{
	return get_number(info, "copies") < get_number(info, "replicas") ||
	       strcmp(get_text(info, "health"), "healthy") || has_level(info, "down") ||
	       has_level(info, "unknown") || volume_has_warning(info, "STORE_FULL") ||
	       volume_has_warning(info, "STORE_RESERVED") ||
	       volume_has_warning(info, "STORE_NEARLY_FULL") ||
	       volume_has_warning(info, "STORE_NO_SPACE");
}

Csi__Condition volume_condition(const json_t *info)
{
	static char message[CONDITION_MAX];
	const json_t *warnings = json_object_get(info, "warnings");
	Csi__Condition condition = CSI__CONDITION__INIT;
	size_t at = 0;

	/* All of them, because the first one need not be the cause. */
	for (size_t i = 0; i < json_array_size(warnings) && at < sizeof(message); i++)
		at += (size_t)snprintf(message + at, sizeof(message) - at, "%s%s", at ? "; " : "",
				       get_text(json_array_get(warnings, i), "text"));
	condition.abnormal = is_abnormal(info);
	if (!condition.abnormal)
		condition.message = "all replicas are in sync";
	else
		condition.message =
			at ? text_sanitize(message) : "replicas are missing: see xbd status";
	return condition;
}

int snapshots_get(struct call *c, const char *volume, json_t **list)
{
	json_t *result = NULL;
	int code = check_id(c, volume) ?: run_xbd(c, &result, WORDS("snapshot", "list", volume));

	*list = json_object_get(result, "snapshots");
	return code;
}

json_t *snapshots_find(const json_t *list, const char *name)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (!strcmp(get_text(json_array_get(list, i), "name"), name))
			return json_array_get(list, i);
	return NULL;
}

/* Only Kubernetes decides that a node is gone. Until then its pods wait for the network. */
const char *volume_owner_option(const struct call *c, const char *volume)
{
	struct call query = {.settings = c->settings};
	json_t *info = NULL;
	int code = run_xbd(&query, &info, WORDS("volume", "standby", volume));

	return code || *volume_attached_host(info) ? "--keep-owner" : NULL;
}

int snapshot_take(struct call *c, const char *volume, const char *id)
{
	return run_xbd(c, NULL, WORDS("snapshot", "create", id, volume_owner_option(c, volume)));
}

int snapshot_remove(struct call *c, const char *volume, const char *name)
{
	char id[SNAPSHOT_ID_MAX];
	int code;

	snprintf(id, sizeof(id), "%s@%s", volume, name);
	code = run_xbd(c, NULL, WORDS("snapshot", "delete", id, volume_owner_option(c, volume)));
	return code == GRPC_NOT_FOUND ? GRPC_OK : code;
}

int host_get_name(struct call *c, struct name *host)
{
	char system_name[HOST_NAME_MAX + 1] = "";
	const char *name;
	json_t *config;
	int code = run_xbd(c, &config, WORDS("config", "show"));

	if (code)
		return code;
	if (gethostname(system_name, sizeof(system_name) - 1))
		return call_fail_errno(c, "get", "the host name");
	system_name[strcspn(system_name, ".")] = 0;
	name = get_text(json_object_get(config, "export"), "host");
	*host = name_map(*name ? name : system_name);
	return GRPC_OK;
}

static int host_check_metadata(struct call *c)
{
	return run_xbd(c, NULL, WORDS("volume", "list", "--brief"));
}

int host_check_member(struct call *c)
{
	json_auto_t *config = NULL;
	int code = run_xbd(c, &config, WORDS("config", "show"));

	if (code || !strncmp(get_text(config, "meta"), "etcd:", strlen("etcd:")) ||
	    !host_check_metadata(c))
		return code;
	return FAIL(c, GRPC_FAILED_PRECONDITION,
		    "this host is in no xbd cluster: run \"xbd cluster join\"");
}

/*
 * The value is not the cluster's UUID: a PersistentVolume's node affinity cannot be changed, and
 * must still match at the other site of a mirror.
 */
Csi__Topology *host_topology(void)
{
	static Csi__Topology topology = CSI__TOPOLOGY__INIT;
	static Csi__Pair segment = CSI__PAIR__INIT;

	segment.key = MEMBER_LABEL;
	segment.value = "true";
	topology.segment = &segment;
	return &topology;
}

int host_check_attached(struct call *c, const char *id)
{
	struct name host = {""};
	json_t *info = NULL;
	int code = check_id(c, id)
			   ?: host_get_name(c, &host)
			   ?: run_xbd(c, &info, WORDS("volume", "standby", id));
	const char *attached = volume_attached_host(info);

	if (code || volume_is_attached(info, host.text))
		return code;
	return FAIL(c, GRPC_FAILED_PRECONDITION,
		    "volume %s is attached to %s, not to this node, %s", id,
		    *attached ? attached : "no node", host.text);
}

void key_path(const struct call *c, const char *name, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/keys/%s", c->settings->state_dir, name);
}

int key_store(struct call *c, Csi__Pair *const *secrets, size_t n, const char *name)
{
	const char *key = "";
	char path[PATH_MAX];
	struct new_file file;
	int err;

	for (size_t i = 0; i < n; i++)
		key = strcmp(secrets[i]->key, "key") ? key : secrets[i]->value;
	if (strlen(key) < KEY_MIN)
		return FAIL(
			c, GRPC_INVALID_ARGUMENT,
			"an encrypted volume needs a secret with the entry \"key\", of at least "
			"%u characters: see xbd-csi(8)",
			KEY_MIN);
	key_path(c, name, path);
	err = path_make_dir_of(path) ?: file_begin(&file, AT_FDCWD, path, NULL, 0600);
	if (!err) {
		fputs(key, file.out);
		err = file_commit(&file, FILE_NO_SYNC);
	}
	return err ? FAIL(c, GRPC_INTERNAL, "cannot write %s: %s", path, strerror(-err)) : GRPC_OK;
}

void key_remove(const struct call *c, const char *name)
{
	char path[PATH_MAX];

	key_path(c, name, path);
	unlink(path);
}
