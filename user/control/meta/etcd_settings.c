/* SPDX-License-Identifier: BSD-2-Clause */
/* The settings of an etcd client. Members and certificates change while daemons run. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "control/meta/etcd_private.h"

#define HOST_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]"

bool etcd_is_url(const char *url)
{
	size_t scheme = !strncmp(url, "http://", 7) ? 7 : !strncmp(url, "https://", 8) ? 8 : 0;

	return scheme && url[scheme] && !url[scheme + strspn(url + scheme, HOST_LETTERS)];
}

static int parse_members(struct etcd_urls *out, const char *urls, char *why, size_t why_size)
{
	char text[CONF_PATH_MAX], *rest = text, *url;

	if (strchr(urls, '@')) /* not repeated: it may hold a password */
		return text_why(why, why_size, -EINVAL,
				"an etcd URL contains a user name: remove it, and set etcd.user "
				"and etcd.password_file");
	memset(out, 0, sizeof(*out));
	snprintf(text, sizeof(text), "%s", urls);
	while ((url = strsep(&rest, ","))) {
		url += strspn(url, " ");
		if (*url && url[strlen(url) - 1] == '/')
			url[strlen(url) - 1] = 0;
		if (!etcd_is_url(url) || out->n == ETCD_URLS_MAX)
			return text_why(why, why_size, -EINVAL,
					"invalid metadata location \"etcd:%s\": use "
					"etcd:http://HOST:2379,http://HOST:2379 or https URLs, "
					"with up to %u members",
					urls, ETCD_URLS_MAX);
		memcpy(out->at[out->n++], url, strlen(url) + 1);
	}
	return 0;
}

/* These credentials give access to all metadata, with the clients' secrets. */
static int check_private(const char *path, char *why, size_t why_size)
{
	struct stat st;

	if (!*path || stat(path, &st) || !S_ISREG(st.st_mode) || !(st.st_mode & S_IRWXO))
		return 0;
	return text_why(why, why_size, -EACCES,
			"%s has a secret for etcd, but all users have access: run \"chmod o= %s\"",
			path, path);
}

static int check_settings(const struct conf_etcd *e, char *why, size_t why_size)
{
	const char *const file[][2] = {{"ca_file", e->ca_file},
				       {"cert_file", e->cert_file},
				       {"key_file", e->key_file},
				       {"password_file", e->password_file}};

	for (unsigned i = 0; i < sizeof(file) / sizeof(file[0]); i++)
		if (file[i][1][0] && access(file[i][1], R_OK))
			return text_why(why, why_size, -EACCES, "etcd.%s: cannot read %s: %s",
					file[i][0], file[i][1], strerror(errno));
	if (!e->user[0] != !e->password_file[0])
		return text_why(
			why, why_size, -EINVAL,
			"etcd.user and etcd.password_file require each other: set both or neither");
	if (e->key_file[0] && !e->cert_file[0])
		return text_why(why, why_size, -EINVAL,
				"etcd.key_file requires etcd.cert_file: set both");
	return check_private(e->password_file, why, why_size)
		       ?: check_private(*e->key_file ? e->key_file : e->cert_file, why, why_size);
}

/* Differs once the user or one of the files does. */
static uint32_t stamp_files(const struct conf_etcd *e)
{
	const char *const files[] = {e->ca_file, e->cert_file, e->key_file, e->password_file};
	uint32_t sum = crc32c(0, e->user, strlen(e->user));

	for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++) {
		struct stat st = {0};

		if (*files[i])
			(void)stat(files[i], &st);
		sum = crc32c(sum, &st.st_ino, sizeof(st.st_ino));
		sum = crc32c(sum, &st.st_ctim, sizeof(st.st_ctim));
	}
	return sum;
}

int etcd_take_settings(struct etcd_client *c, const char *urls, const struct meta_options *o,
		       char *why, size_t why_size)
{
	c->conf = *o->etcd;
	snprintf(c->run_dir, sizeof(c->run_dir), "%s", o->run_dir ?: "");
	c->follows_meta = o->follows_meta;
	c->files = stamp_files(&c->conf);
	c->reload_at = clock_now_ms() + META_RELOAD_MS;
	return parse_members(&c->urls, urls, why, why_size)
		       ?: check_settings(&c->conf, why, why_size);
}

static void reconnect(struct etcd_client *c)
{
	http_reset(c->calls);
	if (c->watch)
		http_reset(c->watch);
	c->watching = c->is_chosen = c->logged_in = false;
}

static bool overlap(const struct etcd_urls *a, const struct etcd_urls *b)
{
	for (unsigned i = 0; i < a->n * b->n; i++)
		if (!strcmp(a->at[i / b->n], b->at[i % b->n]))
			return true;
	return false;
}

static void reload(struct etcd_client *c)
{
	c->reload_at = clock_now_ms() + META_RELOAD_MS;
	if (meta_reload_settings(&c->conf) && c->follows_meta &&
	    (!meta_names_etcd(c->conf.source_meta) ||
	     parse_members(&c->offered, c->conf.source_meta + strlen("etcd:"), NULL, 0)))
		c->offered.n = 0;
}

/* A list without any of the present members may be that of an etcd which has no records yet. */
bool etcd_follow_settings(struct etcd_client *c, bool has_failed)
{
	uint32_t files = c->files;
	bool moves;

	if (has_failed || clock_now_ms() >= c->reload_at) {
		reload(c);
		c->files = stamp_files(&c->conf);
	}
	moves = c->offered.n && (has_failed || overlap(&c->offered, &c->urls));
	if (moves) {
		c->urls = c->offered;
		c->offered.n = c->current = 0;
	}
	if (moves || files != c->files)
		reconnect(c);
	return moves || files != c->files;
}
