/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/apply.h"

#include <dirent.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include "control/query/daemons.h"
#include "sys/io/file.h"
#include "ops/members/settings.h"

#define HEAD "# Written by xbd cluster, which reverts changes.\n"

/* Until all hosts trust the new CA, the old one signs, if this host has its key. */
static int apply_certificate(struct site *s, EVP_PKEY *newest_key)
{
	AUTO_TEXT *stored = site_read(SITE_CA_KEY), *key_pem = NULL, *pem = NULL;
	AUTO_KEY *old_key = pki_parse_key(stored);
	AUTO_CERT *old = pki_parse_cert(get_text(s->roster, "old_ca"));
	AUTO_CERT *newest = pki_parse_cert(get_text(s->roster, "ca"));
	bool is_early = get_number(s->roster, "phase") == PHASE_TRUST && pki_has_key(old, old_key);
	const char *address = get_text(s->self, "address");
	EVP_PKEY *ca_key = is_early ? old_key : newest_key;
	X509 *ca = is_early ? old : newest, *cert;
	int err;

	key_pem = pki_format(ca_key, NULL);
	err = site_write(s, SITE_CA_KEY, key_pem, SITE_ROOT);
	if (err || (pki_is_issuer(ca, s->cert) && !pki_is_due(s->cert) &&
		    X509_check_ip_asc(s->cert, address, 0) == 1))
		return err;
	cert = pki_issue(s->key, get_text(s->self, "name"), address, ca, ca_key);
	if (!cert)
		return site_fail(s, -EIO, "libcrypto cannot issue a certificate");
	X509_free(s->cert);
	s->cert = cert;
	pem = pki_format(s->key, cert);
	return site_write(s, SITE_HOST_PEM, pem, SITE_DAEMONS);
}

static int apply_cas(struct site *s)
{
	json_auto_t *text =
		json_sprintf("%s%s", get_text(s->roster, "ca"), get_text(s->roster, "old_ca"));

	return site_write(s, SITE_CA, json_string_value(text), SITE_PUBLIC);
}

/* The key file as in ops/node/key_rotation.h. The first key of a cluster is not derived. */
static int apply_key(struct site *s, const EVP_PKEY *ca_key)
{
	const char *path = keys_path(s->conf.key_file);
	json_int_t phase = get_number(s->roster, "phase"), id = get_number(s->roster, "key_id");
	struct keys_file have = {0}, want = {.n = 1};

	if (!id)
		return 0;
	if (!pki_derive_key(ca_key, (uint8_t)id, &want.line[0]))
		return site_fail(s, -EIO, "libcrypto cannot derive keys");
	if (keys_read(path, &have, NULL, 0))
		have.n = 0;
	for (unsigned i = 0; i < have.n && (phase == PHASE_TRUST || phase == PHASE_USE); i++)
		if (want.n == 1 && have.line[i].id != id)
			want.line[want.n++] = have.line[i];
	if (want.n == 2 && phase == PHASE_TRUST)
		want = (struct keys_file){2, {want.line[1], want.line[0]}};
	if (have.n == want.n && !memcmp(have.line, want.line, want.n * sizeof(want.line[0])))
		return 0;
	return keys_write(path, &want, true, s->cl.why, sizeof(s->cl.why));
}

void apply_key_to_daemons(struct site *s)
{
	struct reports daemons;

	(void)daemons_query(&daemons, s->conf.run_dir, NULL, "load_keys");
	/* A daemon that is stopped or hangs reads the file when it runs again. */
	FOR_EACH (d, daemons)
		if (!d->reply)
			cluster_note(&s->cl, "%s %s has not reloaded the key: %s", d->kind, d->name,
				     d->why);
	reports_free(&daemons);
}

/* While init copies a directory, daemons get the credentials but keep their location. */
static int apply_settings(struct site *s, const char *name)
{
	bool is_converting = !strcmp(get_text(s->roster, "unfinished"), "init");
	char location[CONF_PATH_MAX];
	json_auto_t *text = NULL;

	roster_location(s->roster, s->self, location);
	text = json_sprintf(HEAD "%smeta = \"%s\";\n"
				 "etcd = {\n\tca_file = \"" SITE_CA "\";\n"
				 "\tcert_file = \"" SITE_HOST_PEM "\";\n\tkey_file = \"\";\n"
				 "\tuser = \"\";\n\tpassword_file = \"\";\n\tprefix = \"%s\";\n};\n"
				 "%sexport = { host = \"%s\"; };\n",
			    is_converting ? "# " : "", location, SITE_PREFIX, name ? "" : "# ",
			    name ?: "");
	return site_write(s, CONF_CLUSTER_FILE, json_string_value(text), SITE_PUBLIC);
}

int apply_removal(struct site *s)
{
	return apply_settings(s, NULL);
}

int apply_files(struct site *s)
{
	int lock = site_lock(s), err = lock < 0 ? lock : site_load(s);
	AUTO_KEY *ca_key = err || !s->self ? NULL : site_unseal(s);

	if (!err && s->self)
		err = !ca_key ? -XBD_ECORRUPT
			      : apply_cas(s) ?: apply_certificate(s, ca_key) ?: apply_key(s, ca_key)
				?: apply_settings(s, get_text(s->self, "name"));
	if (!err && s->self)
		err = settings_apply(s);
	if (lock >= 0)
		close(lock);
	return err;
}

/* The data of a former seat belongs to a member that etcd has removed. */
static void remove_former_seats(const char *seat)
{
	DIR *dir = opendir(SITE_ETCD_DIR);
	char path[sizeof(SITE_ETCD_DIR) + NAME_MAX + 1];

	for (const struct dirent *e; dir && (e = readdir(dir));) {
		snprintf(path, sizeof(path), SITE_ETCD_DIR "/%s", e->d_name);
		if (!strncmp(e->d_name, SITE_SEAT, strlen(SITE_SEAT)) && strcmp(e->d_name, seat))
			site_remove_tree(path);
	}
	if (dir)
		closedir(dir);
}

/*
 * Only an unfinished init may found a cluster. Otherwise a member that has lost its
 * directory would serve empty metadata.
 */
static char *format_environment(const struct site *s)
{
	const char *start = get_text(s->roster, "start"), *separator = "";
	const char *peer = HOST_URL(s->self, PORT_PEER), *client = HOST_URL(s->self, PORT_CLIENT);
	char *text = NULL;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	if (!f)
		return NULL;
	fprintf(f, HEAD "ETCD_NAME=%s\nETCD_DATA_DIR=" SITE_ETCD_DIR "/%s\n",
		get_text(s->self, "name"), get_text(s->self, "seat"));
	fprintf(f, "ETCD_LISTEN_PEER_URLS=%s\nETCD_INITIAL_ADVERTISE_PEER_URLS=%s\n", peer, peer);
	fprintf(f, "ETCD_LISTEN_CLIENT_URLS=%s\nETCD_ADVERTISE_CLIENT_URLS=%s\n", client, client);
	fprintf(f, "ETCD_INITIAL_CLUSTER_TOKEN=%s-%s\nETCD_INITIAL_CLUSTER_STATE=%s\n",
		get_text(s->roster, "uuid"), get_text(s->self, "seat"),
		strcmp(start, "new") ? "existing" : "new");
	fputs("ETCD_INITIAL_CLUSTER=", f);
	FOR_HOSTS (h, s->roster)
		if (host_has_seat(h)) {
			fprintf(f, "%s%s=%s", separator, get_text(h, "name"),
				HOST_URL(h, PORT_PEER));
			separator = ",";
		}
	fputc('\n', f);
	fclose(f);
	return text;
}

static int run_etcd_unit(struct site *s, const char *verb)
{
	if (SYSTEMCTL(s, verb, UNIT_ETCD))
		return site_fail(s, -EIO,
				 "cannot %s " UNIT_ETCD ": see \"journalctl -u " UNIT_ETCD "\"",
				 verb);
	return 0;
}

/* The running member has this host's seat and address. */
static bool is_current(const struct site *s, const char *environment)
{
	json_auto_t *dir = json_sprintf("/%s\n", get_text(s->self, "seat"));
	json_auto_t *url = json_sprintf("LISTEN_PEER_URLS=%s\n", HOST_URL(s->self, PORT_PEER));

	return host_has_seat(s->self) && dir && url &&
	       strstr(environment, json_string_value(dir)) &&
	       strstr(environment, json_string_value(url));
}

/* The unit is always enabled, and runs if its environment file exists. */
static int apply_unit(struct site *s)
{
	AUTO_TEXT *old = site_read(SITE_ETCD_ENV), *text = NULL;
	int err = 0;

	if (old && !is_current(s, old)) {
		err = run_etcd_unit(s, "stop");
		if (!err && unlink(SITE_ETCD_ENV))
			err = FILE_FAIL(s->cl.why, -errno, "delete", SITE_ETCD_ENV);
	}
	if (err || !host_has_seat(s->self))
		return err;
	text = format_environment(s);
	if (old && text && !strcmp(old, text))
		return 0;
	if (!*get_text(s->roster, "unfinished"))
		remove_former_seats(get_text(s->self, "seat"));
	return site_write(s, SITE_ETCD_ENV, text, SITE_PUBLIC) ?: run_etcd_unit(s, "start");
}

/* The roster is read under the lock: a recovery may just have given this host another seat. */
int apply_etcd(struct site *s)
{
	int lock = site_lock(s), err = lock < 0 ? lock : site_load(s);

	if (!err && s->self)
		err = apply_unit(s);
	if (lock >= 0)
		close(lock);
	return err;
}

bool apply_needs_restart(void)
{
	AUTO_TEXT *running = foreign_read(SITE_ETCD_CA, SITE_FILE_MAX);
	AUTO_TEXT *wanted = site_read(SITE_CA);

	return running && wanted && strcmp(running, wanted);
}
