/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdio.h>

#include "cluster/key_rotation.h"
#include "cmd/key.h"
#include "keys/keys.h"

/* What was done, and what the user does before the next step. */
static void print_step(const struct key_rotation *r, const char *path)
{
	switch (r->step) {
	case KEY_MADE:
		printf("key %u is made, key %u stays in use\n"
		       "next: copy %s to every machine of the cluster; then \"xbd key rotate\" "
		       "here\n",
		       r->new_id, r->old_id, path);
		break;
	case KEY_USED:
		printf("key %u is in use here, key %u is still accepted\n"
		       "next: copy %s to every machine of the cluster; then \"xbd key rotate\" "
		       "here\n",
		       r->new_id, r->old_id, path);
		break;
	case KEY_RETIRED:
		printf("key %u is in use, key %u is refused here\n"
		       "last: copy %s to every machine of the cluster\n",
		       r->new_id, r->old_id, path);
		break;
	}
}

static json_t *step_json(const struct key_rotation *r, const char *path, json_t *loaded)
{
	static const char *const steps[] = {
		[KEY_MADE] = "made", [KEY_USED] = "used", [KEY_RETIRED] = "retired"};

	return json_pack("{s:s, s:i, s:i, s:s, s:o}", "step", steps[r->step], "new_key",
			 (int)r->new_id, "old_key", (int)r->old_id, "file", path, "loaded", loaded);
}

int cmd_key_rotate(struct cli *c)
{
	struct key_rotation r;
	const char *level;
	json_t *loaded;
	int err = key_level(c, &level);

	if (!err)
		err = cli_result(c, key_rotate(&c->cluster, level, cmd_opt(&c->line, "force"), &r));
	if (err)
		return err;
	loaded = c->line.json ? json_array() : NULL;
	err = key_load(c, loaded);
	if (loaded)
		cli_json(step_json(&r, keys_path(c->conf.key_file), loaded));
	else if (!err)
		print_step(&r, keys_path(c->conf.key_file));
	return err;
}
