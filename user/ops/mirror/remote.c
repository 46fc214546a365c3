/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/mirror/remote.h"

#include "base/guard.h"
#include "base/plural.h"
#include "control/commit/commit.h"
#include "ops/mirror/login.h"

static bool is_listed(const struct mirror_view *list, size_t n, const struct xbd_uuid *id)
{
	for (size_t i = 0; i < n; i++)
		if (uuid_equal(&list[i].record.id, id))
			return true;
	return false;
}

/* Another volume stands in for a first one that is missing, so that its mirror is not forgotten. */
int remote_list_mirrors(struct cluster *cl, struct mirror_views *out)
{
	int err = mirror_views_load_all(cl, out);
	size_t n = 0;

	FOR_EACH (v, *out) {
		const struct mirror_view *first = mirror_views_find(out, v->record.volume[0]);

		if (!first || !uuid_equal(&first->record.id, &v->record.id))
			first = v;
		if (!(v->record.flags & XBD_MIRROR_ENDED) && !is_listed(out->at, n, &v->record.id))
			memmove(&out->at[n++], first, sizeof(*first));
	}
	out->n = n;
	return err;
}

bool remote_has_mirror(const struct meta_sites *all, const char *name, const struct mirror_view *v)
{
	return !strcmp(remote_name(all, v->record.via) ?: "", name);
}

int remote_check_host(struct cluster *cl, const struct meta_site *site, unsigned host)
{
	struct login l = login_make_private(host);
	struct route r = {0};
	int err = route_check_identity(cl, site) ?: route_open_site(cl, site, &r);

	err = err ?: login_check(cl, &r, &l, NULL);
	route_close(&r);
	return err;
}

static int check_site(struct cluster *cl, const struct meta_site *site, bool logs_in)
{
	struct route r = {0};
	unsigned replies = 0;
	int err = route_open_site(cl, site, &r);

	route_close(&r);
	if (err || !logs_in || (err = route_check_identity(cl, site)))
		return err;
	for (unsigned i = 0; i < site->nhosts; i++) {
		err = remote_check_host(cl, site, i);
		if (err == -EINTR)
			return err;
		if (err && (replies || i + 1 < site->nhosts))
			cluster_note(cl, "host %s: %s", site->host[i], cl->why);
		replies += !err;
	}
	if (replies)
		return 0;
	return cluster_fail(cl, err, "%s (--force stores the site without a login)", cl->why);
}

static int store_sites(struct cluster *cl, const struct meta_sites *all)
{
	struct commit c = {.cl = cl};
	char *text;
	int err = cluster_result(cl, meta_sites_encode(cl->meta, all, &text));

	if (!err) {
		commit_put_text(&c, META_KEY_SITES, text, all->version);
		err = commit_apply(&c);
	}
	free(text);
	return err;
}

static bool should_retry(int err, int tries)
{
	return (err == -XBD_ESTALE || err == -XBD_EEXISTS) && tries < CLUSTER_PUT_TRIES;
}

static bool is_same_site(const struct meta_site *a, const struct meta_site *b)
{
	for (unsigned i = 0; i < a->nhosts; i++)
		if (strcmp(a->host[i], b->host[i]))
			return false;
	return a->nhosts == b->nhosts && a->port == b->port && a->limit == b->limit &&
	       !strcmp(a->identity, b->identity);
}

static int apply_request(struct cluster *cl, const struct remote_request *r, struct meta_sites *all,
			 struct meta_site *out)
{
	const unsigned i = meta_sites_find(all, r->site.name);
	struct meta_site *s;

	if (i == all->n && !r->site.nhosts)
		return cluster_fail(cl, -EINVAL,
				    "a new site needs its hosts: run \"xbd site add %s HOST...\"",
				    r->site.name);
	if (i == META_SITES_MAX)
		return cluster_fail(cl, -E2BIG, "a cluster can have %u sites: remove one",
				    META_SITES_MAX);
	s = &all->at[i];
	*out = *s;
	if (i == all->n)
		all->at[all->n++] = r->site;
	if (r->site.nhosts) {
		s->nhosts = r->site.nhosts;
		memcpy(s->host, r->site.host, sizeof(s->host));
	}
	if (r->sets_identity)
		memcpy(s->identity, r->site.identity, sizeof(s->identity));
	if (r->sets_port)
		s->port = r->site.port;
	if (r->sets_limit)
		s->limit = r->site.limit;
	cl->has_changed |= !is_same_site(out, s);
	*out = *s;
	return 0;
}

/* Their rounds and their promotion by --site would fail only after a disaster. */
static int check_assigned(struct cluster *cl, const char *only_site, bool force)
{
	AUTO(mirror_views) mirrors = {0};
	unsigned n = 0;

	(void)remote_list_mirrors(cl, &mirrors);
	FOR_EACH (v, mirrors)
		n += !v->record.via[0];
	if (!n)
		return 0;
	cluster_fail(cl, -ERR_UNSAFE,
		     "with several sites none is the default, which leaves %u mirror%s without "
		     "one: run \"xbd mirror add --all --site %s\"",
		     n, PLURAL(n), only_site);
	if (!force)
		return cluster_fail(cl, -ERR_UNSAFE,
				    "%s first; if they are of the new site, add --force", cl->why);
	cluster_note(cl, "%s, and the same for the new site", cl->why);
	return 0;
}

static int add_once(struct cluster *cl, const struct remote_request *r, bool logs_in,
		    struct meta_site *out)
{
	struct meta_sites all;
	int err = remotes_load(cl, &all);
	const unsigned before = all.n;

	err = err ?: apply_request(cl, r, &all, out) ?: check_site(cl, out, logs_in);
	if (!err && before == 1 && all.n > 1)
		err = check_assigned(cl, all.at->name, r->force);
	return err ?: store_sites(cl, &all);
}

int remote_add(struct cluster *cl, const struct remote_request *r, struct meta_site *out)
{
	const bool logs_in = !r->force && (r->site.nhosts || r->sets_identity || r->sets_port);
	int err, tries = 0;

	do
		err = add_once(cl, r, logs_in && !tries, out);
	while (should_retry(err, ++tries));
	return err;
}

static int check_unused(struct cluster *cl, const struct meta_sites *all, const char *name)
{
	AUTO(mirror_views) mirrors = {0};
	int err = remote_list_mirrors(cl, &mirrors);

	FOR_EACH (v, mirrors)
		if (remote_has_mirror(all, name, v))
			return cluster_fail(
				cl, -EBUSY,
				"the mirror of volume %s uses site %s: remove its mirrors "
				"first, or add --force to leave them without a way there",
				v->name, name);
	if (err || !mirrors.unread)
		return err;
	return cluster_fail(cl, -ENOTCONN,
			    "%zu volume%s cannot be read, and may use site %s: see \"xbd status\", "
			    "or add --force",
			    mirrors.unread, PLURAL(mirrors.unread), name);
}

static int remove_once(struct cluster *cl, const char *name, bool force)
{
	struct meta_sites all;
	int err = remotes_load(cl, &all);
	const unsigned i = meta_sites_find(&all, name);

	if (!err && i == all.n)
		return cluster_fail(cl, -XBD_ENOTFOUND,
				    "site %s does not exist: see \"xbd site list\"", name);
	if (!err && !force)
		err = GUARD(SITE_UNUSED, check_unused(cl, &all, name));
	if (err)
		return err;
	all.n--;
	memmove(all.at + i, all.at + i + 1, (all.n - i) * sizeof(*all.at));
	return store_sites(cl, &all);
}

int remote_remove(struct cluster *cl, const char *name, bool force)
{
	int err, tries = 0;

	do
		err = remove_once(cl, name, force);
	while (should_retry(err, ++tries));
	return err;
}
