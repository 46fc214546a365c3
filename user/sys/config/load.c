/* SPDX-License-Identifier: BSD-2-Clause */
/* Reading the configuration file: libconfig's tree against the table of keys. */
#include <libconfig.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/config/config.h"
#include "sys/config/typed.h"

#define FILE_BYTES_MAX (1u << 20)

struct load {
	const char *path;
	struct xbd_conf *c;
	char *why;
	size_t why_size;
};

/* "FILE:LINE: KEY: " and what is wrong. */
static int refuse_setting(const struct load *ld, const config_setting_t *s, const char *dotted,
			  const char *what)
{
	const char *file = config_setting_source_file(s);

	return text_why(ld->why, ld->why_size, -XBD_ECONFIG, "%s:%u: %s: %s",
			file ? file : ld->path, config_setting_source_line(s), dotted, what);
}

/* Arrays and lists get here only from included files: typed_rewrite() rejects the others. */
static const char *type_text(int type)
{
	switch (type) {
	case CONFIG_TYPE_GROUP:
		return "a group { }";
	case CONFIG_TYPE_INT:
	case CONFIG_TYPE_INT64:
		return "a number";
	case CONFIG_TYPE_FLOAT:
		return "a number with a fraction";
	case CONFIG_TYPE_BOOL:
		return "true or false";
	default:
		return "an array [ ] or list ( )";
	}
}

static const char *wanted_text(enum conf_kind kind)
{
	switch (kind) {
	case CONF_BOOL:
		return "true or false";
	case CONF_NUMBER:
	case CONF_CPU:
		return "a number";
	case CONF_SIZE:
		return "a number of bytes, or a size in quotes such as \"64M\"";
	default:
		return "a quoted string";
	}
}

/* The value as text, if its type fits the key's kind. NULL = it does not. */
static const char *value_text(const config_setting_t *s, enum conf_kind kind, char *buf,
			      size_t size)
{
	switch (config_setting_type(s)) {
	case CONFIG_TYPE_STRING:
		return config_setting_get_string(s);
	case CONFIG_TYPE_BOOL:
		if (kind != CONF_BOOL)
			return NULL;
		return config_setting_get_bool(s) ? "true" : "false";
	case CONFIG_TYPE_INT:
	case CONFIG_TYPE_INT64:
		/* the digits of a mode are octal, with or without quotes; 0x1b0 is none */
		if (kind != CONF_NUMBER && kind != CONF_SIZE && kind != CONF_QUEUES &&
		    kind != CONF_CPU &&
		    (kind != CONF_MODE || config_setting_get_format(s) == CONFIG_FORMAT_HEX))
			return NULL;
		if (config_setting_type(s) == CONFIG_TYPE_INT)
			snprintf(buf, size, "%d", config_setting_get_int(s));
		else
			snprintf(buf, size, "%lld", config_setting_get_int64(s));
		return buf;
	default:
		return NULL;
	}
}

static const char *find_nearest(const char *group, const char *name)
{
	unsigned best = 3;
	const char *found = NULL;
	size_t n;
	const struct conf_key *keys = conf_keys(&n);

	for (size_t i = 0; i < n; i++) {
		if (strcmp(keys[i].group, group))
			continue;
		if (!strcasecmp(keys[i].name, name))
			return keys[i].name;
		if (text_distance(keys[i].name, name) >= best)
			continue;
		best = text_distance(keys[i].name, name);
		found = keys[i].name;
	}
	return found;
}

static int refuse_unknown(const struct load *ld, const config_setting_t *s, const char *dotted)
{
	const char *dot = strchr(dotted, '.'), *near;
	char what[CONF_WHY_MAX], group[32];

	snprintf(group, sizeof(group), "%.*s", dot ? (int)(dot - dotted) : 0, dotted);
	near = find_nearest(group, dot ? dot + 1 : dotted);
	snprintf(what, sizeof(what),
		 near ? "no such setting; did you mean \"%s\"?"
		      : "no such setting; see xbd.conf(5)",
		 near);
	return refuse_setting(ld, s, dotted, what);
}

static bool is_also_dotted(const config_setting_t *s, const char *group)
{
	char name[128];

	snprintf(name, sizeof(name), "%s%c%s", group, TYPED_DOT, config_setting_name(s));
	return config_setting_get_member(config_setting_parent(config_setting_parent(s)), name);
}

static int load_setting(const struct load *ld, const config_setting_t *s, const char *group)
{
	char dotted[128], number[32], what[CONF_WHY_MAX];
	const struct conf_key *k;
	const char *value;

	snprintf(dotted, sizeof(dotted), "%s%s%s", group, *group ? "." : "",
		 config_setting_name(s));
	for (char *dot; (dot = strchr(dotted, TYPED_DOT));)
		*dot = '.';
	k = conf_find(dotted);
	if (!k)
		return refuse_unknown(ld, s, dotted);
	if (*group && is_also_dotted(s, group))
		return refuse_setting(ld, s, dotted,
				      "is set twice: in its group and in dotted form");
	value = value_text(s, k->kind, number, sizeof(number));
	if (!value) {
		snprintf(what, sizeof(what), "must be %s, not %s", wanted_text(k->kind),
			 type_text(config_setting_type(s)));
		return refuse_setting(ld, s, dotted, what);
	}
	if (conf_set(ld->c, dotted, value, what, sizeof(what)))
		return refuse_setting(ld, s, dotted, what + strlen(dotted) + 2);
	return 0;
}

static bool is_group(const char *name)
{
	size_t n;
	const struct conf_key *keys = conf_keys(&n);

	for (size_t i = 0; i < n; i++)
		if (*keys[i].group && !strcmp(keys[i].group, name))
			return true;
	return false;
}

static int load_group(const struct load *ld, const config_setting_t *g, const char *group)
{
	for (int i = 0; i < config_setting_length(g); i++) {
		const config_setting_t *s = config_setting_get_elem(g, (unsigned)i);
		bool sub = !*group && is_group(config_setting_name(s));
		int err;

		if (sub && !config_setting_is_group(s))
			return refuse_setting(ld, s, config_setting_name(s), "must be a group { }");
		err = sub ? load_group(ld, s, config_setting_name(s)) : load_setting(ld, s, group);
		/* A later version may have written that file. */
		if (err && strcmp(ld->path, CONF_SHARED_FILE))
			return err;
	}
	return 0;
}

static int load_typed(const struct load *ld, const char *text)
{
	char dir[CONF_PATH_MAX];
	const char *slash = strrchr(ld->path, '/');
	config_t cfg;
	int err;

	config_init(&cfg);
	snprintf(dir, sizeof(dir), "%.*s", slash ? (int)(slash - ld->path) : 1,
		 slash ? ld->path : ".");
	config_set_include_dir(&cfg, dir);
	if (config_read_string(&cfg, text) == CONFIG_TRUE)
		err = load_group(ld, config_root_setting(&cfg), "");
	else
		err = text_why(ld->why, ld->why_size, -XBD_ECONFIG, "%s:%d: %s",
			       config_error_file(&cfg) ? config_error_file(&cfg) : ld->path,
			       config_error_line(&cfg), config_error_text(&cfg));
	config_destroy(&cfg);
	return err;
}

static int load_text(const struct load *ld, const char *text)
{
	char *typed = malloc(TYPED_BYTES(strlen(text))), what[CONF_WHY_MAX];
	unsigned line = 0;
	int err;

	if (!typed)
		return text_why(ld->why, ld->why_size, -ENOMEM, "out of memory");
	if (typed_rewrite(text, typed, &line, what, sizeof(what)))
		err = text_why(ld->why, ld->why_size, -XBD_ECONFIG, "%s:%u: %s", ld->path, line,
			       what);
	else
		err = load_typed(ld, typed);
	if (!err && line)
		snprintf(ld->c->open_comment, sizeof(ld->c->open_comment), "%.200s:%u", ld->path,
			 line);
	free(typed);
	return err;
}

static int load_stream(const struct load *ld, FILE *f)
{
	char *text = malloc(FILE_BYTES_MAX + 1);
	size_t len = text ? fread(text, 1, FILE_BYTES_MAX + 1, f) : 0;
	const char *wrong;
	int err;

	if (!text)
		return text_why(ld->why, ld->why_size, -ENOMEM, "out of memory");
	if (ferror(f) || len > FILE_BYTES_MAX) {
		err = text_why(ld->why, ld->why_size, -EFBIG, "%s: %s", ld->path,
			       ferror(f) ? "cannot be read" : "larger than 1 MiB");
	} else {
		wrong = text_clean(text, len);
		err = wrong ? text_why(ld->why, ld->why_size, -XBD_ECONFIG, "%s: %s", ld->path,
				       wrong)
			    : load_text(ld, text);
	}
	free(text);
	return err;
}

static int load_file(const char *path, bool optional, struct xbd_conf *c, char *why,
		     size_t why_size)
{
	struct xbd_conf copy = *c;
	struct load ld = {path, &copy, why, why_size};
	struct stat st;
	FILE *f;
	int err;

	f = fopen(ld.path, "re");
	if (!f && errno == ENOENT && optional)
		return 0;
	if (!f)
		return text_why(why, why_size, -errno, "cannot read %s: %s", ld.path,
				xbd_strerror(errno));
	if (fstat(fileno(f), &st) || !S_ISREG(st.st_mode))
		err = text_why(why, why_size, -EINVAL, "%s is not a regular file", ld.path);
	else
		err = load_stream(&ld, f);
	fclose(f);
	if (!err)
		*c = copy;
	return err;
}

static void note_source(struct xbd_conf *c, const char *path)
{
	char cwd[CONF_PATH_MAX] = "";

	if ((*path != '/' && !getcwd(cwd, sizeof(cwd))) ||
	    snprintf(c->etcd.source, CONF_PATH_MAX, "%s%s%s", cwd, *cwd ? "/" : "", path) >=
		    CONF_PATH_MAX)
		c->etcd.source[0] = 0;
	memcpy(c->etcd.source_meta, c->meta, sizeof(c->meta));
}

int conf_load(const char *path, struct xbd_conf *c, char *why, size_t why_size)
{
	const char *file = path ?: CONF_FILE;
	bool is_default = !strcmp(file, CONF_FILE);
	struct xbd_conf copy = *c;
	int err;

	if (!strcmp(file, "/dev/null")) /* defaults only */
		return 0;
	err = is_default ? load_file(CONF_SHARED_FILE, true, &copy, why, why_size) : 0;
	err = err ?: load_file(file, is_default, &copy, why, why_size);
	if (!err && is_default)
		err = load_file(CONF_CLUSTER_FILE, true, &copy, why, why_size);
	if (err)
		return err;
	note_source(&copy, file);
	*c = copy;
	return 0;
}

int conf_node_dir(const char *config, char *buf, size_t size)
{
	const char *path = config ? config : CONF_FILE, *slash = strrchr(path, '/');
	int n;

	if (!strcmp(path, "/dev/null")) /* defaults only */
		return -ENOENT;
	n = snprintf(buf, size, "%.*snode", slash ? (int)(slash + 1 - path) : 0, path);
	return n < (int)size ? 0 : -ENAMETOOLONG;
}

int conf_load_node(const char *config, const char *name, struct xbd_conf *c, char *why,
		   size_t why_size)
{
	char dir[CONF_PATH_MAX], path[CONF_PATH_MAX + XBD_NAME_MAX + 8];

	if (conf_node_dir(config, dir, sizeof(dir)))
		return 0;
	snprintf(path, sizeof(path), "%s/%s.conf", dir, name);
	return access(path, F_OK) ? 0 : load_file(path, false, c, why, why_size);
}
