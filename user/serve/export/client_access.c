/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/client_access.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>

#include "serve/frontend/nbd/server.h"
#include "sys/io/loop_call.h"
#include "sys/io/pages.h"

#define GROUP_BYTES (16u << 20) /* with the names of all members */

static int find_group(const char *name, gid_t *gid, char *why, size_t why_size)
{
	char *members = pages_alloc_sparse(GROUP_BYTES);
	struct group entry, *g = NULL;
	uint64_t number;

	if (!members)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	(void)getgrnam_r(name, &entry, members, GROUP_BYTES, &g);
	pages_free(members, GROUP_BYTES);
	if (!g && text_number(name, 0, UINT32_MAX - 1, &number, NULL, 0))
		return text_why(why, why_size, -EINVAL,
				"unix_group: there is no group \"%s\": create it with groupadd %s",
				name, name);
	*gid = g ? g->gr_gid : (gid_t)number;
	return 0;
}

/* May members of a group pass through the directory? An access list may allow more than the mode
 * says, so a directory that has one counts as open. */
static bool may_pass(const char *dir, gid_t gid)
{
	struct stat st;

	if (stat(dir, &st) || getxattr(dir, "system.posix_acl_access", NULL, 0) > 0)
		return true;
	return st.st_mode & (st.st_gid == gid ? S_IXGRP : S_IXOTH);
}

/* Can the group reach the socket through all directories above it? */
static int check_directories(const char *path, const char *group, gid_t gid, char *why,
			     size_t why_size)
{
	char copy[CONF_PATH_MAX + XBD_NAME_MAX + 8], *dir = copy;

	snprintf(copy, sizeof(copy), "%s", path);
	do {
		dir = dirname(dir);
		if (!may_pass(dir, gid))
			return text_why(why, why_size, -EACCES,
					"unix_group: members of \"%s\" cannot reach %s, because "
					"the directory %s is not accessible to them: chmod o+x %s, "
					"or put the socket elsewhere",
					group, path, dir, dir);
	} while (strcmp(dir, "/") && strcmp(dir, "."));
	return 0;
}

int client_access_plan_unix(struct unix_access *socket, const struct conf_export *conf,
			    const char *path, char *why, size_t why_size)
{
	int err;

	*socket = (struct unix_access){.mode = conf->unix_mode, .group = (gid_t)-1};
	if (!conf->unix_group[0])
		return 0;
	if (!path)
		return text_why(why, why_size, -EINVAL,
				"unix_group is set, but there is no Unix socket: set unix as well");
	if (!(conf->unix_mode & S_IWGRP))
		return text_why(
			why, why_size, -EINVAL,
			"unix_mode %04o denies access to the members of unix_group: use 0660",
			conf->unix_mode);
	err = find_group(conf->unix_group, &socket->group, why, why_size);
	return err ? err : check_directories(path, conf->unix_group, socket->group, why, why_size);
}

static int plan_tls(struct client_access *c, char *why, size_t why_size)
{
	const struct conf_export *conf = c->conf;
	const struct nbd_credentials_config cfg = {
		.certificates = conf->tls_certificates[0] ? conf->tls_certificates : NULL,
		.psk = conf->tls_psk[0] ? conf->tls_psk : NULL,
		.verify_peer = conf->tls_verify_peer,
	};
	char text[NBD_WHY];
	int err;

	if (cfg.certificates && cfg.psk)
		return text_why(
			why, why_size, -EINVAL,
			"tls_certificates and tls_psk are mutually exclusive: set only one");
	if (!cfg.certificates && !cfg.psk) {
		if (conf->tls == CONF_TLS_AUTO || conf->tls == CONF_TLS_OFF)
			return 0;
		return text_why(why, why_size, -EINVAL,
				"TLS needs tls_certificates (a directory) or tls_psk (a file)");
	}
	if (conf->tls == CONF_TLS_OFF)
		return 0;
	err = nbd_credentials_open(&c->credentials, &cfg, text);
	c->tls_required = !err && conf->tls != CONF_TLS_ON;
	return err ? text_why(why, why_size, err, "TLS: %s", text) : 0;
}

/* Without TLS any machine that reaches the address can use the volume: allowed only if the settings
 * say that this is intended. */
static int check_exposure(const struct client_access *c, const struct sockaddr_storage *tcp,
			  char *why, size_t why_size)
{
	if (c->tls_required || c->conf->tcp_without_tls || nbd_address_is_loopback(tcp))
		return 0;
	return text_why(
		why, why_size, -EACCES,
		"%s is open to other machines, and clients %s: give --tls-certificates DIR or "
		"--tls-psk FILE%s, or --tcp-without-tls if only trusted machines are in that "
		"network",
		c->conf->tcp, c->credentials ? "need not use TLS" : "would connect without TLS",
		c->credentials ? " with --tls require" : "");
}

int client_access_plan(struct client_access *c, const struct conf_export *conf,
		       const struct sockaddr_storage *tcp, char *why, size_t why_size)
{
	int err;

	*c = (struct client_access){.conf = conf};
	err = nets_parse(conf->allow, &c->allowed, why, why_size) ?: plan_tls(c, why, why_size);
	return err || !tcp ? err : check_exposure(c, tcp, why, why_size);
}

void client_access_free(struct client_access *c)
{
	nbd_credentials_close(c->credentials);
	c->credentials = NULL;
	loop_call_free(c->call);
	c->call = NULL;
}

bool client_access_allows(const struct client_access *c, const struct sockaddr *addr)
{
	return c->allowed.n == 0 || nets_have(&c->allowed, addr);
}

static const char *proof_text(const struct conf_export *conf)
{
	if (conf->tls_psk[0])
		return "by pre-shared key";
	return conf->tls_verify_peer ? "by certificate" : "client certificates not requested";
}

static int64_t certificate_expiry(const struct client_access *c)
{
	return c->credentials ? nbd_credentials_expiry(c->credentials, TLS_FILE_CERTIFICATE).at : 0;
}

void client_access_tcp_text(const struct client_access *c, char *buf, size_t size)
{
	int64_t until = certificate_expiry(c);
	char day[48] = "";
	struct tm tm;
	time_t at = until;

	if (until && gmtime_r(&at, &tm))
		strftime(day, sizeof(day), ", own certificate valid until %Y-%m-%d", &tm);
	snprintf(buf, size, "%s%s%s; clients from %s",
		 !c->credentials   ? "no TLS"
		 : c->tls_required ? "TLS required, "
				   : "TLS not required, ",
		 c->credentials ? proof_text(c->conf) : "", day,
		 c->allowed.n ? c->conf->allow : "all addresses");
}

int client_access_days_left(const struct client_access *c)
{
	int64_t until = certificate_expiry(c), now = time(NULL);

	if (!until)
		return -1;
	return until > now ? (int)((until - now) / 86400) : 0;
}

void client_access_unix_text(const struct conf_export *conf, char *buf, size_t size)
{
	const char *group = conf->unix_group;

	snprintf(buf, size, "mode %04o%s%s", conf->unix_mode, group[0] ? ", group " : "", group);
}
