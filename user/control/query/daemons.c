/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/daemons.h"

#include <dirent.h>

#include "base/minmax.h"
#include "control/admin/admin.h"

int daemon_request(struct cluster *cl, const char *kind, const char *name, const json_t *req,
		   json_t **reply)
{
	char path[ADMIN_PATH_MAX];
	int err = admin_path(path, sizeof(path), cl->conf->run_dir, kind, name);

	*reply = NULL;
	if (err)
		return cluster_fail(cl, err, "%s: " ADMIN_PATH_LONG, cl->conf->run_dir);
	return admin_request(path, req, reply, cl->why, sizeof(cl->why));
}

int daemon_call(struct cluster *cl, const char *kind, const char *name, const char *cmd,
		json_t **reply)
{
	json_auto_t *req = json_pack("{s:s}", "cmd", cmd);

	return daemon_request(cl, kind, name, req, reply);
}

int export_query(struct cluster *cl, const char *volume, struct daemon_status **out)
{
	json_t *reply;
	int err = daemon_call(cl, "export", volume, "status", &reply);

	*out = status_decode(reply);
	return err || *out ? err : cluster_fail_memory(cl);
}

/* "node-a.sock" -> kind and name. False = not the name of a control socket. */
static bool split_name(const char *file, char kind[16], char name[XBD_NAME_MAX + 1])
{
	size_t len = strlen(file), k = strcspn(file, "-");

	if (len < 6 || strcmp(file + len - 5, ".sock"))
		return false;
	len -= 5;
	if (k + 1 >= len || len - k - 1 > XBD_NAME_MAX)
		return false;
	snprintf(kind, 16, "%.*s", (int)min_u64(k, 15), file);
	snprintf(name, XBD_NAME_MAX + 1, "%.*s", (int)(len - k - 1), file + k + 1);
	return !strcmp(kind, "node") || !strcmp(kind, "export") || !strcmp(kind, "standby");
}

static int list_daemons(struct reports *out, const char *run_dir, const char *name, bool standbys)
{
	struct dirent **e = NULL;
	int found = scandir(run_dir, &e, NULL, alphasort);

	*out = (struct reports){0};
	if (found < 0)
		return errno == ENOENT ? 0 : -errno;
	out->at = calloc((size_t)found + 1, sizeof(*out->at));
	XBD_ASSERT(out->at);
	for (int i = 0; i < found; i++) {
		struct report *r = &out->at[out->n];

		if (split_name(e[i]->d_name, r->kind, r->name) &&
		    (!name || !strcmp(name, r->name)) && (standbys || strcmp(r->kind, "standby"))) {
			r->export = !strcmp(r->kind, "export");
			/* A path that is too long fails the request. */
			(void)admin_path(r->path, sizeof(r->path), run_dir, r->kind, r->name);
			out->n++;
		}
		free(e[i]);
	}
	free(e);
	return 0;
}

int daemons_list(struct reports *out, const char *run_dir)
{
	return list_daemons(out, run_dir, NULL, true);
}

static void take_reply(struct report *r, const char *cmd, const struct admin_question *q)
{
	if (q->err && !r->err) {
		r->err = q->err;
		snprintf(r->why, sizeof(r->why), "%s",
			 q->err == -ENAMETOOLONG ? ADMIN_PATH_LONG : q->why);
	}
	if (strcmp(cmd, "status"))
		r->reply = q->answer;
	else
		r->status = status_decode(q->answer);
}

int daemons_query_all(struct reports *l, const char *run_dir, const char *name,
		      const char *const *cmds, unsigned ncmds, unsigned timeout_ms)
{
	/* A standby knows nothing of its volume's state: see waiting.h. */
	int err = list_daemons(l, run_dir, name, !strcmp(cmds[0], "load_keys"));
	unsigned n = (unsigned)l->n * ncmds;
	struct admin_question *q = calloc(n + 1, sizeof(*q));

	XBD_ASSERT(q);
	for (unsigned i = 0; i < n; i++) {
		q[i].path = l->at[i / ncmds].path;
		q[i].request = json_pack("{s:s}", "cmd", cmds[i % ncmds]);
	}
	admin_ask(q, n, timeout_ms);
	for (unsigned i = 0; i < n; i++) {
		take_reply(&l->at[i / ncmds], cmds[i % ncmds], &q[i]);
		json_decref((json_t *)q[i].request);
	}
	free(q);
	return err;
}

int daemons_query(struct reports *out, const char *run_dir, const char *name, const char *cmd)
{
	return daemons_query_all(out, run_dir, name, &cmd, 1, ADMIN_CALL_TIMEOUT_MS);
}

static int is_node_conf(const struct dirent *e)
{
	size_t len = strlen(e->d_name);

	return len > 5 && len - 5 <= XBD_NAME_MAX && e->d_name[0] != '.' &&
	       !strcmp(e->d_name + len - 5, ".conf");
}

void daemons_find_absent(struct reports *daemons, const char *config)
{
	char dir[CONF_PATH_MAX];
	struct dirent **e = NULL;
	int found = conf_node_dir(config, dir, sizeof(dir))
			    ? -1
			    : scandir(dir, &e, is_node_conf, alphasort);

	if (found > 0)
		daemons->absent.at = calloc((size_t)found, sizeof(*daemons->absent.at));
	for (int i = 0; i < found; i++) {
		char *name = e[i]->d_name;

		name[strlen(name) - 5] = 0;
		if (daemons->absent.at && !reports_find(daemons, "node", name))
			memcpy(daemons->absent.at[daemons->absent.n++], name, strlen(name));
		free(e[i]);
	}
	free(e);
}

void exports_tell(const char *run_dir, const json_t *req)
{
	AUTO(reports) all = {0};

	(void)list_daemons(&all, run_dir, NULL, true);
	FOR_EACH (r, all)
		if (strcmp(r->kind, "node"))
			r->err = admin_request(r->path, req, &r->reply, r->why, sizeof(r->why));
}

bool daemons_name(const char *run_dir, unsigned i, char name[XBD_NAME_MAX + 1])
{
	struct reports all = {0};
	bool found = !list_daemons(&all, run_dir, NULL, true) && i < all.n;

	if (found)
		memcpy(name, all.at[i].name, XBD_NAME_MAX + 1);
	reports_free(&all);
	return found;
}

bool daemons_are_denied(const struct reports *daemons)
{
	FOR_EACH (r, *daemons)
		if (r->err != -EACCES)
			return false;
	return daemons->n;
}

long long daemon_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

bool daemon_true(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}
