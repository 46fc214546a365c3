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

/* One question to one daemon. */
struct question {
	char kind[16], name[XBD_NAME_MAX + 1], path[512];
	const char *cmd;
	bool too_long; /* its path: it cannot be asked */
};

/* The answer, or the error, goes to the daemon's object, which may have an answer already. */
static void take_answer(json_t *daemon, const struct question *q, struct admin_question *asked)
{
	if (q->too_long)
		json_object_set_new(daemon, "error", json_string(ADMIN_PATH_LONG));
	else if (asked->err)
		json_object_set_new(daemon, "error", json_string(asked->why));
	else
		json_object_set_new(daemon, q->cmd, asked->answer);
	if (asked->err == -EACCES)
		json_object_set_new(daemon, "denied", json_true());
}

static void ask(json_t *list, const struct question *q, unsigned n, unsigned timeout_ms)
{
	struct admin_question *asked = calloc(n + 1, sizeof(*asked));
	json_t *daemon = NULL;

	XBD_ASSERT(asked);
	for (unsigned i = 0; i < n; i++) {
		asked[i].path = q[i].path;
		asked[i].request = json_pack("{s:s}", "cmd", q[i].cmd);
	}
	admin_ask(asked, n, timeout_ms);
	for (unsigned i = 0; i < n; i++) {
		if (!i || strcmp(q[i].path, q[i - 1].path)) {
			daemon = json_pack("{s:s, s:s}", "kind", q[i].kind, "name", q[i].name);
			json_array_append_new(list, daemon);
		}
		take_answer(daemon, &q[i], &asked[i]);
		json_decref((json_t *)asked[i].request);
	}
	free(asked);
}

json_t *daemons_ask_all(const char *run_dir, const char *const *cmds, const char *only,
			unsigned timeout_ms, const char **problem)
{
	json_t *list = json_array();
	struct dirent **e = NULL;
	int found = scandir(run_dir, &e, is_socket, alphasort);
	unsigned ncmds = 0, n = 0;
	struct question *q;

	*problem = found < 0 && errno != ENOENT ? strerror(errno) : NULL;
	while (cmds[ncmds])
		ncmds++;
	q = calloc((found > 0 ? (size_t)found * ncmds : 0) + 1, sizeof(*q));
	XBD_ASSERT(q);
	for (int i = 0; i < found; i++) {
		for (unsigned k = 0; k < ncmds; k++) {
			struct question *one = &q[n];

			if (!split_name(e[i]->d_name, one->kind, one->name) ||
			    (only && strcmp(only, one->name)) || !is_asked(one->kind, cmds[k]))
				continue;
			one->cmd = cmds[k];
			one->too_long = admin_path(one->path, sizeof(one->path), run_dir, one->kind,
						   one->name);
			n++;
		}
		free(e[i]);
	}
	free(e);
	ask(list, q, n, timeout_ms);
	free(q);
	return list;
}

json_t *daemons_ask(const char *run_dir, const char *cmd, const char *only, const char **problem)
{
	const char *const cmds[] = {cmd, NULL};
	json_t *list = daemons_ask_all(run_dir, cmds, only, ADMIN_CALL_TIMEOUT_MS, problem), *d;
	size_t i;

	json_array_foreach(list, i, d)
	{
		json_t *answer = json_object_get(d, cmd);

		if (!answer)
			continue;
		json_object_set(d, "answer", answer);
		json_object_del(d, cmd);
	}
	return list;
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

bool daemons_are_denied(const json_t *daemons)
{
	const json_t *d;
	size_t i;

	json_array_foreach(daemons, i, d)
	{
		if (!daemon_true(d, "denied"))
			return false;
	}
	return json_array_size(daemons);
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
