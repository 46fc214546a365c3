/* SPDX-License-Identifier: BSD-2-Clause */
/* key new, key load, key status, key rotate */
#include "ops/node/key_rotation.h"
#include "control/query/key_survey.h"
#include "cmd/cluster.h"
#include "cmd/status.h"

/* Daemons that reload the keys are printed, and added to `done`. */
static int key_load(struct cli *c, json_t *done)
{
	struct reports daemons;
	int err;

	keys_give_to_daemons(keys_path(c->conf.key_file)); /* root may have copied it here */
	err = status_query(c, &daemons, NULL, "load_keys");
	FOR_EACH (d, daemons) {
		if (d->reply) {
			PACK_ITEM(done, "{s:s, s:s}", "kind", d->kind, "name", d->name);
			cli_print(c, "%s %s: reloaded the keys\n", d->kind, d->name);
		} else {
			err = cli_fail(c, "%s %s still uses its previous keys: %s", d->kind,
				       d->name, d->why);
		}
	}
	if (!daemons.n && !err && !c->line.json)
		printf("no daemons are running on this host; they read the keys when they start\n");
	reports_free(&daemons);
	return err;
}

int cmd_key_load(struct cli *c)
{
	json_t *done = json_array();
	int err = key_load(c, done);

	cli_pack(c, "{s:o}", "loaded", done);
	return err;
}

static int key_level(struct cli *c, const char **level)
{
	*level = cmd_opt(&c->line, "level");
	if (!*level || !strcmp(*level, "mac") || !strcmp(*level, "aead"))
		return CMD_OK;
	return cli_usage(c, "--level: must be mac or aead, not \"%s\"", *level);
}

int cmd_key_new(struct cli *c)
{
	const char *path = keys_path(c->conf.key_file);
	struct keys_file f = {.n = 1};
	char why[CONF_WHY_MAX];
	struct xbd_keyring kr;
	const char *level;
	int err = key_level(c, &level) ?: cli_result(c, key_make_directory(&c->cluster));

	if (err)
		return err;
	if (keys_line_new(&f.line[0], keys_next_id(0, level && !strcmp(level, "aead"))))
		return cli_fail(c, "cannot get random numbers");
	if (keys_ring(&f, &kr))
		return cli_fail(c, "libcrypto cannot derive keys");
	err = keys_write(path, &f, false, why, sizeof(why));
	if (err)
		return cli_error(c, err, "%s", why);
	cli_print(c,
		  "%s: key %u, fingerprint %08x\nnext: copy it to every machine of the cluster, "
		  "with mode 0600; running daemons reload it with \"xbd key load\"\n",
		  path, kr.use, kr.fingerprint[kr.use]);
	return cli_pack(c, "{s:s, s:i, s:s, s:o}", "file", path, "id", (int)kr.use, "level",
			keys_level(kr.use), "fingerprint",
			json_sprintf("%08x", kr.fingerprint[kr.use]));
}

static void list_node(const struct key_survey *s, const struct key_node *n, struct out *table,
		      json_t *list)
{
	char accepted[96] = "", users[160] = "", user[INET6_ADDRSTRLEN];
	json_t *known = json_array(), *used = json_array();

	for (unsigned id = 0; id < XBD_KEYS; id++) {
		const char *remark = "";

		if (key_is_known(s, n, id))
			PACK_ITEM(known, "i", (int)id);
		else if (s->ours.live >> id & 1)
			remark = " (different key)";
		if (n->keys.known >> id & 1)
			ADD_ITEM(accepted, "%u%s", id,
				 id ? remark : " (public: no authentication)");
		if (n->keys.heard >> id & 1) {
			ADD_ITEM(users, "%u by %s", id, key_user(n, id, user));
			PACK_ITEM(used, "{s:i, s:s}", "id", (int)id, "by", key_user(n, id, user));
		}
	}
	OUT_ROW(table, n->node->name, n->node->addr, n->why ?: accepted, users);
	PACK_ITEM(list, "{s:s, s:s, s:s, s:o, s:o}", "name", n->node->name, "address",
		  n->node->addr, "problem", n->why ?: "", "known", known, "used", used);
}

static int list_keys(struct cli *c, const char *path, const struct keys_file *f,
		     const struct key_survey *s)
{
	struct out *table = OUT_NEW("NODE", "ADDRESS", "ACCEPTS", "USED");
	json_t *nodes = json_array(), *keys = json_array();

	for (unsigned i = 0; i < f->n; i++) {
		unsigned id = f->line[i].id;
		const char *fingerprint = FORMAT("%08x", s->ours.fingerprint[id]);

		cli_print(c, "%s: key %u, level %s, fingerprint %s, %s\n", path, id, keys_level(id),
			  fingerprint, i ? "accepted" : "in use here");
		PACK_ITEM(keys, "{s:i, s:s, s:s}", "id", (int)id, "level", keys_level(id),
			  "fingerprint", fingerprint);
	}
	for (size_t i = 0; i < s->nodes.n; i++)
		list_node(s, &s->node[i], table, nodes);
	cli_table(c, table);
	return cli_pack(c, "{s:o, s:o}", "keys", keys, "nodes", nodes);
}

int cmd_key_status(struct cli *c)
{
	const char *path = keys_path(c->conf.key_file);
	struct keys_file f;
	struct key_survey s;
	char why[CONF_WHY_MAX];
	int err = keys_read(path, &f, why, sizeof(why));

	if (err == -ENOENT && !*c->conf.key_file)
		f = (struct keys_file){.n = 1}; /* the public key */
	else if (err)
		return cli_fail(c, "%s", why);
	err = cli_result(c, key_survey(&c->cluster, &f, &s)) ?: list_keys(c, path, &f, &s);
	key_survey_free(&s);
	return err;
}

static void print_step(const struct key_rotation *r, const char *path)
{
	static const char *const states[][2] = {
		[KEY_MADE] = {"was created", "remains in use"},
		[KEY_USED] = {"is in use here", "is still accepted"},
		[KEY_RETIRED] = {"is in use", "is rejected here"}};
	bool last = r->step == KEY_RETIRED;

	printf("key %u %s, key %u %s\n", r->new_id, states[r->step][0], r->old_id,
	       states[r->step][1]);
	printf("%s: copy %s to every machine of the cluster%s\n", last ? "last" : "next", path,
	       last ? "" : ", then run \"xbd key rotate\" here");
}

static json_t *step_json(const struct key_rotation *r, const char *path, json_t *loaded)
{
	static const char *const steps[] = {
		[KEY_MADE] = "made", [KEY_USED] = "used", [KEY_RETIRED] = "retired"};

	return json_pack("{s:s, s:i, s:i, s:s, s:o}", "step", steps[r->step], "new_key",
			 (int)r->new_id, "old_key", (int)r->old_id, "file", path, "loaded", loaded);
}

/* The agents take all three steps, on all hosts. */
static int rotate_everywhere(struct cli *c, const char *level)
{
	AUTO(site) s = {0};
	int err = cli_open_site(c, &s)
			  ?: cli_site_result(c, &s,
					     members_rotate(&s, level, cmd_opt(&c->line, "force")));
	int id = (int)get_number(s.roster, "key_id");

	if (err)
		return err;
	cli_print(c, "key %d and a new CA are in use; the old ones are rejected\n", id);
	return cli_pack(c, "{s:s, s:i, s:s}", "step", "retired", "new_key", id, "file",
			keys_path(c->conf.key_file));
}

int cmd_key_rotate(struct cli *c)
{
	struct key_rotation r;
	const char *level;
	json_t *loaded;
	int err = key_level(c, &level);

	if (!err && cli_is_managed(c))
		return rotate_everywhere(c, level);
	err = err ?: cli_result(c, key_rotate(&c->cluster, level, cmd_opt(&c->line, "force"), &r));
	if (err)
		return err;
	loaded = json_array();
	err = key_load(c, loaded);
	cli_json(c, step_json(&r, keys_path(c->conf.key_file), loaded));
	if (!err && !c->line.json)
		print_step(&r, keys_path(c->conf.key_file));
	return err;
}
