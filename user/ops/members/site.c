/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/site.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/guard.h"
#include "sys/config/addresses.h"
#include "sys/config/paths.h"
#include "control/commit/commit.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/thread.h"

#define WHY_REMOVED                                                                                \
	"this host was removed from its cluster, or replaced: join again with a new token"

void site_init(struct site *s, const struct cluster *cl, int (*systemctl)(const char *const *))
{
	struct conf_etcd *e = &s->conf.etcd;

	*s = (struct site){.conf = *cl->conf, .systemctl = systemctl};
	s->cl = (struct cluster){.conf = &s->conf, .note = cl->note, .command = cl->command};
	snprintf(e->ca_file, sizeof(e->ca_file), SITE_CA);
	snprintf(e->cert_file, sizeof(e->cert_file), SITE_HOST_PEM);
	snprintf(e->prefix, sizeof(e->prefix), SITE_PREFIX);
	e->key_file[0] = e->user[0] = e->password_file[0] = e->source[0] = 0;
}

void site_disconnect(struct site *s)
{
	cluster_close(&s->cl);
	etcd_client_close(s->etcd);
	s->etcd = NULL;
}

void site_free(struct site *s)
{
	site_disconnect(s);
	EVP_PKEY_free(s->key);
	X509_free(s->cert);
	json_decref(s->roster);
}

char *site_read(const char *path)
{
	FILE *f = fopen(path, "re");
	char *text = NULL;
	size_t room = 0;

	if (f && (getdelim(&text, &room, 0, f) < 0 || ferror(f))) {
		free(text);
		text = NULL;
	}
	if (f)
		fclose(f);
	return text;
}

int site_write(struct site *s, const char *path, const char *text, enum site_access access)
{
	AUTO_TEXT *old = text ? foreign_read(path, strlen(text)) : NULL;
	mode_t mode = access == SITE_PUBLIC ? 0644 : 0600;
	const struct passwd *user;
	struct new_file f;
	int err;

	if (!text)
		return cluster_fail_memory(&s->cl);
	if (old && !strcmp(old, text))
		return 0;
	user = access == SITE_DAEMONS ? getpwnam("xbd") : NULL;
	err = path_make_dir_of(path) ?: file_begin(&f, AT_FDCWD, path, NULL, 0600);
	if (!err && (fchmod(f.fd, mode) || (user && fchown(f.fd, user->pw_uid, user->pw_gid)))) {
		err = -errno;
		file_abort(&f);
	} else if (!err) {
		fputs(text, f.out);
		err = file_commit(&f, 0);
	}
	return err ? FILE_FAIL(s->cl.why, err, "write", path) : 0;
}

bool site_has_address(const char *address)
{
	char absent[XBD_ADDR_TEXT];

	return !addresses_find_absent(address, absent);
}

void site_remove_tree(const char *path)
{
	foreign_remove_tree(path);
}

int site_lock(struct site *s)
{
	int err = path_make_dir(CONF_CLUSTER_DIR);
	int fd = err ? -1 : open(CONF_CLUSTER_DIR "/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd >= 0 && !flock(fd, LOCK_EX))
		return fd;
	err = err ?: -errno;
	if (fd >= 0)
		close(fd);
	return FILE_FAIL(s->cl.why, err, "lock", CONF_CLUSTER_DIR);
}

bool site_exists(void)
{
	return !access(SITE_ROSTER, F_OK);
}

static void set_roster(struct site *s, json_t *roster)
{
	json_incref(roster);
	json_decref(s->roster);
	s->roster = roster;
	s->self = roster_find(roster, "key", PKI_PUBLIC(s->key));
}

int site_load(struct site *s)
{
	AUTO_TEXT *pem = foreign_read(SITE_HOST_PEM, SITE_FILE_MAX);
	json_auto_t *roster = json_load_file(SITE_ROSTER, 0, NULL);

	if (!site_exists())
		return site_fail(s, -ERR_NOT_MANAGED,
				 "this host is in no managed cluster: run \"xbd cluster init\" or "
				 "\"xbd cluster join\"");
	if (access(SITE_ROSTER, R_OK))
		return site_fail(s, -EPERM, "cannot read " SITE_ROSTER ": run this as root");
	if (!s->key)
		s->key = pki_parse_key(pem);
	X509_free(s->cert);
	s->cert = pki_parse_cert(pem);
	if (!s->key || !roster_is_valid(roster))
		return site_fail(s, -XBD_ECORRUPT,
				 "%s is damaged, or from a later version: see \"Damaged files of a "
				 "host\" in xbd(7)",
				 s->key ? SITE_ROSTER : SITE_HOST_PEM);
	set_roster(s, roster);
	return 0;
}

int site_load_member(struct site *s)
{
	int err = site_load(s);

	if (!err && !s->self)
		return site_fail(s, -ERR_NOT_MANAGED, WHY_REMOVED);
	if (!err && *get_text(s->roster, "unfinished"))
		return site_fail(s, -EAGAIN, "\"xbd cluster %s\" has not finished: run it again",
				 get_text(s->roster, "unfinished"));
	return err;
}

static bool is_same_cluster(const json_t *a, const json_t *b)
{
	return !strcmp(get_text(a, "uuid"), get_text(b, "uuid"));
}

int site_replace_roster(struct site *s, json_t *roster)
{
	AUTO_TEXT *text = json_dumps(roster, JSON_INDENT(1));
	int err = site_write(s, SITE_ROSTER, text, SITE_ROOT);

	if (!err)
		set_roster(s, roster);
	return err;
}

int site_adopt(struct site *s, json_t *roster)
{
	int lock = site_lock(s), err = 0;
	json_auto_t *stored = json_load_file(SITE_ROSTER, 0, NULL);

	if (lock < 0)
		return lock;
	if (roster_is_valid(stored) && is_same_cluster(stored, roster) &&
	    get_number(stored, "version") > get_number(roster, "version"))
		set_roster(s, stored);
	else
		err = site_replace_roster(s, roster);
	close(lock);
	return err;
}

int site_name_seat(struct site *s, json_t *host)
{
	uint64_t number;

	if (xbd_random(&number, sizeof(number)))
		return site_fail(s, -EIO, "cannot get random numbers");
	SET_FIELDS(host, "{s:o}", "seat", json_sprintf(SITE_SEAT "%" PRIx64, number));
	return 0;
}

EVP_PKEY *site_unseal(struct site *s)
{
	AUTO_CERT *ca = pki_parse_cert(get_text(s->roster, "ca"));
	EVP_PKEY *key = pki_unseal(s->self, s->key, ca);

	if (!key)
		site_fail(s, -XBD_ECORRUPT,
			  "the roster has no CA key for this host: run \"xbd cluster join\" again");
	return key;
}

int site_connect(struct site *s)
{
	const struct meta_options o = {.etcd = &s->conf.etcd};
	char location[CONF_PATH_MAX];
	int err;

	roster_location(s->roster, s->self, location);
	if (s->location)
		snprintf(location, sizeof(location), "%s", s->location);
	if (s->etcd && !strcmp(location, s->conf.meta))
		return 0;
	site_disconnect(s);
	memcpy(s->conf.meta, location, sizeof(location));
	/* An unfinished conversion leads from etcd back to the directory: do not follow. */
	err = meta_open_with(&s->cl.meta, location,
			     &(struct meta_options){.etcd = o.etcd, .this_place = true}, s->cl.why,
			     sizeof(s->cl.why));
	return err
		       ?: etcd_client_open(&s->etcd, location + strlen("etcd:"), &o, s->cl.why,
					   sizeof(s->cl.why));
}

/* *roster is NULL if there is none. */
static int fetch_roster(struct site *s, json_t **roster, uint64_t *revision)
{
	AUTO_TEXT *text = NULL;
	int err = site_connect(s);

	err = err
		      ?: cluster_result(&s->cl,
					meta_get_optional(s->cl.meta, ROSTER_KEY, &text, revision));
	*roster = text ? json_loads(text, 0, NULL) : NULL;
	if (text && !roster_is_valid(*roster))
		return site_fail(s, -XBD_EFORMAT,
				 "the roster in etcd is damaged, or from a later version of xbd");
	return err;
}

int site_refresh(struct site *s)
{
	json_auto_t *roster = NULL;
	uint64_t revision;
	int err = fetch_roster(s, &roster, &revision);

	if (err || json_equal(roster, s->roster))
		return err;
	if (GUARD(ROSTER_CURRENT,
		  !is_same_cluster(roster, s->roster) ||
			  get_number(roster, "version") < get_number(s->roster, "version")))
		return site_fail(
			s, -ERR_METADATA_OUTDATED,
			"etcd has lost the list of hosts, or has an outdated one: run \"xbd "
			"cluster recover\" on one host");
	return site_adopt(s, roster);
}

int site_store(struct site *s, const json_t *roster, json_int_t after)
{
	AUTO_TEXT *text = json_dumps(roster, JSON_COMPACT);
	struct commit c = {.cl = &s->cl};
	json_auto_t *stored = NULL;
	uint64_t revision;
	int err = text ? fetch_roster(s, &stored, &revision) : cluster_fail_memory(&s->cl);

	if (err)
		return err;
	if (GUARD(ROSTER_UNCHANGED, get_number(stored, "version") > after))
		return site_fail(s, -XBD_ESTALE, "another host has changed the roster: try again");
	XBD_ASSERT(roster_is_valid(roster));
	s->cl.has_changed = true;
	commit_put_text(&c, ROSTER_KEY, text, revision);
	return commit_apply(&c);
}

int site_publish(struct site *s, json_t *roster)
{
	json_int_t version = get_number(s->roster, "version");

	SET_FIELDS(roster, "{s:I}", "version", version + 1);
	return site_store(s, roster, version) ?: site_adopt(s, roster);
}

int site_edit(struct site *s, roster_edit_fn *edit, void *arg)
{
	for (int tries = 1;; tries++) {
		int res = site_refresh(s);
		json_auto_t *roster = json_deep_copy(s->roster);

		res = res ?: edit(s, roster, arg);
		if (res <= 0)
			return res;
		res = site_publish(s, roster);
		if (res != -XBD_ESTALE || tries == CLUSTER_PUT_TRIES)
			return res;
	}
}

int site_edit_if_needed(struct site *s, roster_edit_fn *edit, void *arg)
{
	json_auto_t *roster = json_deep_copy(s->roster);

	return edit(s, roster, arg) ? site_edit(s, edit, arg) : 0;
}

int site_list_etcd(struct site *s, struct etcd_members *out)
{
	return site_connect(s)
		       ?: etcd_members_list(s->etcd, SITE_QUERY_MS, out, s->cl.why,
					    sizeof(s->cl.why));
}

const struct etcd_member *site_find_member(const struct etcd_members *all, const json_t *host)
{
	uint64_t id = strtoull(get_text(host, "etcd"), NULL, 16);

	for (size_t i = 0; i < all->n; i++)
		if (all->at[i].id == id)
			return &all->at[i];
	return NULL;
}

struct query {
	const json_t *host;
	SSL_CTX *context;
	json_t *request, *reply;
	unsigned timeout_ms;
	pthread_t thread;
	bool has_thread;
};

static void *ask_agent(void *arg)
{
	struct query *q = arg;
	struct channel c = {.deadline_ms = clock_now_ms() + q->timeout_ms, .fd = -1};
	char key[PKI_KEY_TEXT];

	if (!channel_connect(&c, NULL, get_text(q->host, "address"), PORT_AGENT) &&
	    !channel_start_tls(&c, q->context, false) &&
	    !GUARD(AGENT_KEY, strcmp(channel_peer_key(&c, key), get_text(q->host, "key"))))
		(void)channel_call(&c, q->request, &q->reply);
	channel_close(&c);
	return NULL;
}

json_t *site_ask_agents(struct site *s, const char *only, const char *volume)
{
	struct request r = {REQUEST_STATUS, .version = get_number(s->roster, "version")};

	snprintf(r.name, sizeof(r.name), "%s", volume ?: "");
	return site_send_agents(s, only, &r, SITE_QUERY_MS);
}

json_t *site_send_agents(struct site *s, const char *only, const struct request *r,
			 unsigned timeout_ms)
{
	SSL_CTX *context = channel_context(s->key, s->cert, NULL);
	struct query all[ROSTER_HOSTS_MAX], *end = all;
	json_t *replies = json_object();

	FOR_HOSTS (h, s->roster) {
		if (only && strcmp(only, get_text(h, "name")))
			continue;
		*end = (struct query){h, context, request_pack(r), .timeout_ms = timeout_ms};
		end->has_thread = !thread_start(&end->thread, ask_agent, end, 0);
		if (!end->has_thread)
			ask_agent(end);
		end++;
	}
	for (struct query *q = all; q < end; q++) {
		if (q->has_thread)
			pthread_join(q->thread, NULL);
		json_object_set_new(replies, get_text(q->host, "name"), q->reply);
		json_decref(q->request);
	}
	SSL_CTX_free(context);
	return replies;
}

json_t *site_ask_address(struct site *s, const char *address)
{
	struct channel c = {.deadline_ms = clock_now_ms() + SITE_QUERY_MS, .fd = -1};
	json_auto_t *request = request_pack(&(struct request){.op = REQUEST_STATUS});
	SSL_CTX *context = channel_context(s->key, s->cert, NULL);
	const json_t *peer = NULL;
	char key[PKI_KEY_TEXT];
	json_t *reply = NULL;

	if (!channel_connect(&c, NULL, address, PORT_AGENT) &&
	    !channel_start_tls(&c, context, false))
		peer = roster_find(s->roster, "key", channel_peer_key(&c, key));
	if (peer && peer != s->self)
		(void)channel_call(&c, request, &reply);
	channel_close(&c);
	SSL_CTX_free(context);
	return reply;
}

int site_adopt_newest(struct site *s, json_t *replies)
{
	json_t *newest = s->roster, *reply;
	json_int_t without_us = 0;
	const char *name;

	json_object_foreach(replies, name, reply)
	{
		json_t *roster = json_object_get(reply, "roster");

		if (roster_is_valid(roster) && is_same_cluster(roster, s->roster) &&
		    get_number(roster, "version") > get_number(newest, "version"))
			newest = roster;
		if (get_flag(reply, "stranger") && get_number(reply, "version") > without_us)
			without_us = get_number(reply, "version");
	}
	if (GUARD(ROSTER_HAS_HOST, without_us > get_number(newest, "version")))
		return site_fail(s, -ERR_NOT_MANAGED, WHY_REMOVED);
	return newest == s->roster ? 0 : site_adopt(s, newest);
}
