/* SPDX-License-Identifier: BSD-2-Clause */
/* Turns a mirror's `via` into a command for each host. */
#include "ops/mirror/route.h"

#include <ctype.h>
#include <unistd.h>

#include "base/guard.h"
#include "sys/config/paths.h"
#include "sys/io/foreign.h"
#include "sys/io/clock.h"

#define LAYOUT	1
#define DIR_MAX 70u /* a socket's path has 107 bytes, with its name and SSH's temporary suffix */

static bool has_only(const char *text, const char *punctuation)
{
	for (; *text; text++)
		if (!isalnum((unsigned char)*text) && !strchr(punctuation, *text))
			return false;
	return true;
}

/* Any holder of the cluster key can write the record, so it must not be able to name a program. */
static bool is_plain_ssh(const char *via)
{
	unsigned hosts = 0;

	if (!has_only(via, " -_.@:/") || strncmp(via, ROUTE_SSH, strlen(ROUTE_SSH)))
		return false;
	for (bool is_value = true; *via; via += strspn(via, " ")) {
		size_t len = strcspn(via, " ");

		if (*via == '-' && (is_value || hosts || len != 2 || !strchr("46Cilp", via[1])))
			return false;
		hosts += *via != '-' && !is_value;
		is_value = *via == '-' && strchr("ilp", via[1]);
		via += len;
	}
	return hosts == 1;
}

/* An IPv6 address has several colons; ssh takes no port after a host. */
static bool is_destination(const char *text)
{
	const char *at = strrchr(text, '@'), *host = at ? at + 1 : text, *colon = strchr(host, ':');

	return has_only(text, "-_.@:") && *text != '-' && at != text && *host && *host != '-' &&
	       (!colon || strchr(colon + 1, ':'));
}

/* Nor may the metadata, whatever wrote it. */
static int check_words(struct cluster *cl, const struct meta_site *s)
{
	if (*s->identity && (*s->identity != '/' || !has_only(s->identity, "-_.@:/")))
		return cluster_fail(cl, -EINVAL,
				    "site %s: --identity must be an absolute path of letters, "
				    "digits and -_.@:/",
				    s->name);
	for (unsigned i = 0; i < s->nhosts; i++)
		if (!is_destination(s->host[i]))
			return cluster_fail(cl, -EINVAL,
					    "site %s: each host must be one word, [USER@]HOST: use "
					    "--port, and put other options into ssh_config",
					    s->name);
	return 0;
}

/* FNV-1a; never 0. */
uint64_t route_hash(const char *text)
{
	uint64_t hash = 0xcbf29ce484222325;

	while (*text)
		hash = (hash ^ (uint8_t)*text++) * 0x100000001b3;
	return hash ?: 1;
}

/* A full or read-only run directory must not stop the mirrors. */
static int open_state(struct cluster *cl, struct route *r, const char *destination)
{
	char name[32], own[CONF_PATH_MAX];
	int err;

	r->timeout_ms = ROUTE_LOGIN_MS;
	own_run_dir(cl->conf->run_dir, own, sizeof(own));
	snprintf(r->dir, sizeof(r->dir), "%s/sites-%u", own, (unsigned)geteuid());
	snprintf(name, sizeof(name), "%016llx.%d", (unsigned long long)route_hash(destination),
		 LAYOUT);
	(void)path_make_dir(cl->conf->run_dir);
	err = shmem_open(&r->shared, r->dir, name, sizeof(struct route_state));
	if (err)
		cluster_note(cl, "cannot use %s: %s; mirrors share no connection or rate limit",
			     r->dir, strerror(-err));
	if (err || strlen(r->dir) > DIR_MAX || !has_only(r->dir, "-_./"))
		r->dir[0] = 0;
	if (err && shmem_create(&r->shared, sizeof(struct route_state)))
		return cluster_fail_memory(cl);
	return 0;
}

int route_open_site(struct cluster *cl, const struct meta_site *site, struct route *r)
{
	char port[16] = "";

	route_close(r);
	memcpy(r->site, site->name, sizeof(r->site));
	r->is_ssh = true;
	if (site->port)
		snprintf(port, sizeof(port), " -p %u", site->port);
	for (; r->n < site->nhosts; r->n++)
		snprintf(r->command[r->n], sizeof(*r->command), "ssh%s%s%s %s",
			 *site->identity ? " -i " : "", site->identity, port, site->host[r->n]);
	return GUARD(SITE_IS_SSH, check_words(cl, site)) ?: open_state(cl, r, site->name);
}

int route_check_identity(struct cluster *cl, const struct meta_site *site)
{
	if (!*site->identity || !access(site->identity, R_OK))
		return 0;
	return cluster_fail(cl, -ERR_PEER_UNREACHABLE,
			    "site %s: cannot read its --identity %s: %s; each host with a manager "
			    "needs that file, outside /tmp",
			    site->name, site->identity, strerror(errno));
}

int route_open(struct cluster *cl, const char *via, struct route *r)
{
	struct meta_site site = {0};

	route_close(r);
	if (!remote_is_command(via)) {
		int err = remote_find(cl, via, &site) ?: route_check_identity(cl, &site);

		return err ?: route_open_site(cl, &site, r);
	}
	r->is_ssh = is_plain_ssh(via);
	if (GUARD(VIA_IS_SSH, !r->is_ssh && !cl->conf->manager.mirror_any_command))
		return cluster_fail(cl, -EINVAL,
				    "--via: must be \"ssh [-i FILE] [-p PORT] [USER@]HOST\": put "
				    "other options into ssh_config, or allow any command with the "
				    "setting manager.mirror_any_command");
	snprintf(r->command[r->n++], sizeof(*r->command), "%s", via);
	/* Mirrors with a key each still meet at one sshd. */
	return open_state(cl, r, r->is_ssh ? route_host_name(r, 0) : via);
}

void route_close(struct route *r)
{
	shmem_close(&r->shared);
	memset(r, 0, sizeof(*r));
}

const char *route_host_name(const struct route *r, unsigned host)
{
	XBD_ASSERT(r->is_ssh && host < r->n);
	return strrchr(r->command[host], ' ') + 1;
}

/* If the table is full, the host takes the entry of another. Later times are of a former boot. */
struct host_state *route_host_state(const struct route *r, unsigned host)
{
	struct route_state *all = r->shared.data;
	const uint64_t id = route_hash(r->command[host]);
	struct host_state *h = NULL;

	for (unsigned i = 0; i < ROUTE_HOST_SLOTS && (!h || (h->id && h->id != id)); i++)
		h = &all->host[(id + i) % ROUTE_HOST_SLOTS];
	if (h->id != id || h->failed_ms > clock_now_ms() + ROUTE_LOGIN_MS ||
	    h->replied_ms > clock_now_ms() + ROUTE_LOGIN_MS)
		h->failed_ms = h->replied_ms = 0;
	h->id = id;
	return h;
}
