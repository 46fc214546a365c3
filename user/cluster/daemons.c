/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/daemons.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "base/assert.h"
#include "base/minmax.h"
#include "base/name.h"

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
	json_t *req = json_pack("{s:s}", "cmd", cmd);
	int err = daemon_request(cl, kind, name, req, reply);

	json_decref(req);
	return err;
}

int export_query(struct cluster *cl, const char *volume, struct daemon_status **out)
{
	json_t *reply;
	int err = daemon_call(cl, "export", volume, "status", &reply);

	*out = status_decode(reply);
	return err || *out ? err : cluster_fail(cl, -ENOMEM, "out of memory");
}

/* "node-a.sock" -> kind and name. False = not the name of a control socket. */
static bool split_name(const char *file, char kind[16], char name[XBD_NAME_MAX + 1])
{
	size_t len = strlen(file), k = strcspn(file, "-"), n;

	if (len < 6 || strcmp(file + len - 5, ".sock"))
		return false;
	len -= 5;
	if (k + 1 >= len || len - k - 1 > XBD_NAME_MAX)
		return false;
	n = len - k - 1;
	snprintf(kind, 16, "%.*s", (int)min_u64(k, 15), file);
	memcpy(name, file + k + 1, n);
	name[n] = 0;
	return !strcmp(kind, "node") || !strcmp(kind, "export") || !strcmp(kind, "standby");
}

static int is_socket(const struct dirent *e)
{
	char kind[16], name[XBD_NAME_MAX + 1];

	return split_name(e->d_name, kind, name);
}

/* A standby knows nothing of its volume's state: cmd/waiting.h has what there is to say of it. */
static bool is_asked(const char *kind, const char *cmd)
{
	return strcmp(kind, "standby") || !strcmp(cmd, "load_keys");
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

static void ask(struct reports *l, const char *const *cmds, unsigned ncmds, unsigned timeout_ms)
{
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
}

int daemons_query_all(struct reports *out, const char *run_dir, const char *name,
		      const char *const *cmds, unsigned ncmds, unsigned timeout_ms)
{
	struct dirent **e = NULL;
	int found = scandir(run_dir, &e, is_socket, alphasort);

	*out = (struct reports){0};
	if (found < 0)
		return errno == ENOENT ? 0 : -errno;
	out->at = calloc((size_t)found + 1, sizeof(*out->at));
	XBD_ASSERT(out->at);
	for (int i = 0; i < found; i++) {
		struct report *r = &out->at[out->n];

		if (split_name(e[i]->d_name, r->kind, r->name) &&
		    (!name || !strcmp(name, r->name)) && is_asked(r->kind, cmds[0])) {
			r->export = !strcmp(r->kind, "export");
			/* A path that is too long fails the request. */
			(void)admin_path(r->path, sizeof(r->path), run_dir, r->kind, r->name);
			out->n++;
		}
		free(e[i]);
	}
	free(e);
	ask(out, cmds, ncmds, timeout_ms);
	return 0;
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

unsigned exports_tell(const char *run_dir, const json_t *req, unsigned *older)
{
	char kind[16], name[XBD_NAME_MAX + 1], path[512], why[ADMIN_WHY_MAX];
	struct dirent **e = NULL;
	int n = scandir(run_dir, &e, is_socket, alphasort);
	unsigned used = 0;

	*older = 0;
	for (int i = 0; i < n; i++) {
		json_t *answer = NULL;

		if (split_name(e[i]->d_name, kind, name) && strcmp(kind, "node") &&
		    !admin_path(path, sizeof(path), run_dir, kind, name)) {
			int err = admin_request(path, req, &answer, why, sizeof(why));

			*older += err == -EPROTO;
			used += !err && daemon_true(answer, "used");
			json_decref(answer);
		}
		free(e[i]);
	}
	free(e);
	return used;
}

bool daemons_name(const char *run_dir, unsigned i, char name[XBD_NAME_MAX + 1])
{
	struct dirent **e = NULL;
	int n = scandir(run_dir, &e, is_socket, alphasort);
	char kind[16];
	bool found = n > 0 && i < (unsigned)n && split_name(e[i]->d_name, kind, name);

	for (int k = 0; k < n; k++)
		free(e[k]);
	free(e);
	return found;
}

bool daemons_are_denied(const struct reports *daemons)
{
	FOR_EACH (r, *daemons)
		if (r->err != -EACCES)
			return false;
	return daemons->n;
}

const char *daemon_text(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text ? text : "";
}

long long daemon_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

bool daemon_true(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}
