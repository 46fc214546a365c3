/* SPDX-License-Identifier: BSD-2-Clause */
/* key new, key load, key status, key rotate */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/key_rotation.h"
#include "cluster/key_survey.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "cmd/status.h"

/* Daemons that reload the keys are printed, or added to `done` if that is not NULL. */
static int key_load(struct cli *c, json_t *done)
{
	struct reports daemons;
	int err;

	keys_give_to_daemons(keys_path(c->conf.key_file)); /* root may have copied it here */
	err = status_query(c, &daemons, NULL, "load_keys");
	FOR_EACH (d, daemons) {
		if (d->reply && done)
			json_array_append_new(
				done, json_pack("{s:s, s:s}", "kind", d->kind, "name", d->name));
		else if (d->reply)
			printf("%s %s: reloaded the keys\n", d->kind, d->name);
		else
			err = cli_fail(c, "%s %s still uses its previous keys: %s", d->kind,
				       d->name, d->why);
	}
	if (!daemons.n && !err && !done)
		printf("no daemons are running on this host; they read the keys when they start\n");
	reports_free(&daemons);
	return err;
}

int cmd_key_load(struct cli *c)
{
	json_t *done = c->line.json ? json_array() : NULL;
	int err = key_load(c, done);

	if (done)
		cli_json(json_pack("{s:o}", "loaded", done));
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
	int err = key_level(c, &level);

	if (!err)
		err = cli_result(c, key_make_directory(&c->cluster));
	if (err)
		return err;
	if (keys_line_new(&f.line[0], keys_next_id(0, level && !strcmp(level, "aead"))))
		return cli_fail(c, "cannot get random numbers");
	if (keys_ring(&f, &kr))
		return cli_fail(c, "libcrypto cannot derive keys");
	if (keys_write(path, &f, false, why, sizeof(why)))
		return cli_fail(c, "%s", why);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:i, s:s, s:o}", "file", path, "id", (int)kr.use,
					  "level", keys_level(kr.use), "fingerprint",
					  json_sprintf("%08x", kr.fingerprint[kr.use])));
	printf("%s: key %u, fingerprint %08x\nnext: copy it to every machine of the cluster, "
	       "readable only by root; running daemons reload it with \"xbd key load\"\n",
	       path, kr.use, kr.fingerprint[kr.use]);
	return CMD_OK;
}

/* "1, 2 (another one)": the keys that a node knows. */
static void known_text(const struct key_survey *s, const struct key_node *n, char *buf, size_t size)
{
	size_t at = 0;

	buf[0] = 0;
	for (unsigned id = 0; id < XBD_KEYS && at < size; id++)
		if (n->keys.known >> id & 1)
			at += (size_t)snprintf(buf + at, size - at, "%s%u%s", at ? ", " : "", id,
					       !id ? " (public: no authentication)"
					       : s->ours.live >> id & 1 && !key_is_known(s, n, id)
						       ? " (different key)"
						       : "");
}

static void users_text(const struct key_node *n, char *buf, size_t size)
{
	char user[INET6_ADDRSTRLEN];
	size_t at = 0;

	buf[0] = 0;
	for (unsigned id = 0; id < XBD_KEYS && at < size; id++)
		if (n->keys.heard >> id & 1)
			at += (size_t)snprintf(buf + at, size - at, "%s%u by %s", at ? ", " : "",
					       id, key_user(n, id, user));
}

static int status_json(const struct keys_file *f, const struct key_survey *s)
{
	json_t *nodes = json_array(), *keys = json_array(), *known, *heard;
	char user[INET6_ADDRSTRLEN];

	for (unsigned i = 0; i < f->n; i++)
		json_array_append_new(
			keys, json_pack("{s:i, s:s, s:o}", "id", f->line[i].id, "level",
					keys_level(f->line[i].id), "fingerprint",
					json_sprintf("%08x", s->ours.fingerprint[f->line[i].id])));
	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct key_node *n = &s->node[i];

		known = json_array();
		heard = json_array();
		for (unsigned id = 0; id < XBD_KEYS; id++) {
			if (key_is_known(s, n, id))
				json_array_append_new(known, json_integer(id));
			if (n->keys.heard >> id & 1)
				json_array_append_new(heard,
						      json_pack("{s:i, s:s}", "id", (int)id, "by",
								key_user(n, id, user)));
		}
		json_array_append_new(nodes, json_pack("{s:s, s:s, s:s, s:o, s:o}", "name",
						       n->node->name, "address", n->node->addr,
						       "problem", n->why ? n->why : "", "known",
						       known, "used", heard));
	}
	return cli_json(json_pack("{s:o, s:o}", "keys", keys, "nodes", nodes));
}

static int status_text(const char *path, const struct keys_file *f, const struct key_survey *s)
{
	static const char *const heads[] = {"NODE", "ADDRESS", "ACCEPTS", "USED", NULL};
	struct out *o = out_new(heads);
	char known[96], heard[160];

	for (unsigned i = 0; i < f->n; i++)
		printf("%s: key %u, level %s, fingerprint %08x, %s\n", path, f->line[i].id,
		       keys_level(f->line[i].id), s->ours.fingerprint[f->line[i].id],
		       i ? "accepted" : "in use here");
	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct key_node *n = &s->node[i];

		known_text(s, n, known, sizeof(known));
		users_text(n, heard, sizeof(heard));
		out_cell(o, "%s", n->node->name);
		out_cell(o, "%s", n->node->addr);
		out_cell(o, "%s", n->why ? n->why : known);
		out_cell(o, "%s", heard);
	}
	out_print(o, stdout);
	return CMD_OK;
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
	err = cli_result(c, key_survey(&c->cluster, &f, &s));
	if (!err)
		err = c->line.json ? status_json(&f, &s) : status_text(path, &f, &s);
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
