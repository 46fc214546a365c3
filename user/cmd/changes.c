/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/changes.h"

static bool has_word(const char *const *list, const char *word, size_t len)
{
	for (; *list; list++)
		if (strlen(*list) == len && !strncmp(*list, word, len))
			return true;
	return false;
}

/* By exclusion, so that a new verb is recorded unless somebody decides otherwise. */
bool command_changes_cluster(const struct cmd_line *line)
{
	static const char *const nouns[] = {"backup",	"client",  "cluster", "config", "key",
					    "manager",	"meta",	   "mirror",  "node",	"rebalance",
					    "snapshot", "receive", "site",    "volume", NULL};
	static const char *const others[] = {"agent", "backup", "check",  "copy",  "info", "list",
					     "load",  "new",	"offset", "probe", "run",  "serve",
					     "show",  "status", "verify", NULL};
	const char *words = line->cmd->words, *verb = strchr(words, ' ');

	if (line->cmd->id == CMD_manager || cmd_opt(line, "dry-run"))
		return false;
	return has_word(nouns, words, strcspn(words, " ")) &&
	       !(verb && has_word(others, verb + 1, strlen(verb + 1)));
}

static bool is_listed(const enum cmd_id *list, const struct cmd_line *line)
{
	while (*list != CMD_ID_END && *list != line->cmd->id)
		list++;
	return *list != CMD_ID_END;
}

bool command_is_change(const struct cmd_line *line)
{
	static const enum cmd_id others[] = {
		CMD_backup_run,	  CMD_detach,	CMD_host_apply, CMD_host_pause,	   CMD_host_resume,
		CMD_host_undo,	  CMD_key_load, CMD_key_new,	CMD_meta_backup,   CMD_meta_copy,
		CMD_store_format, CMD_unmap,	CMD_worker_add, CMD_worker_remove, CMD_ID_END};

	if (line->cmd->id == CMD_map)
		return line->nargs;
	return command_changes_cluster(line) ||
	       (is_listed(others, line) && !cmd_opt(line, "dry-run"));
}

/* By inclusion, so that a change is never hidden unless somebody has checked the operation. */
bool command_has_changed(const struct cli *c)
{
	static const enum cmd_id knowing[] = {CMD_backup_add,
					      CMD_backup_remove,
					      CMD_backup_restore,
					      CMD_backup_run,
					      CMD_cluster_join,
					      CMD_cluster_set,
					      CMD_cluster_upgrade,
					      CMD_config_set,
					      CMD_config_unset,
					      CMD_manager_pause,
					      CMD_manager_resume,
					      CMD_node_add,
					      CMD_node_drain,
					      CMD_node_end_maintenance,
					      CMD_node_join,
					      CMD_node_maintenance,
					      CMD_node_set,
					      CMD_node_undrain,
					      CMD_rebalance,
					      CMD_rebalance_cancel,
					      CMD_receive,
					      CMD_receive_abort,
					      CMD_site_add,
					      CMD_snapshot_schedule,
					      CMD_snapshot_unschedule,
					      CMD_volume_create,
					      CMD_volume_flatten,
					      CMD_volume_publish,
					      CMD_volume_resize,
					      CMD_volume_set,
					      CMD_volume_standby,
					      CMD_volume_unpublish,
					      CMD_ID_END};

	return c->cluster.has_changed || !is_listed(knowing, &c->line);
}
