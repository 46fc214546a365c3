/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The script that connects a client: its values as shell variables, and then a file of client/. No
 * value needs quoting beyond '', because all are names, addresses or encoded bytes.
 */
#include <isa-l/crc.h>
#include <openssl/evp.h>
#include <openssl/sha.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "cmd/client.h"
#include "control/query/clients.h"
#include "control/query/portals.h"
#include "serve/frontend/nvme/name.h"

#define BASE64_BYTES 64u
#define LONG_NQN     96u

struct script {
	FILE *f;
	struct meta_client client;
	const json_t *volumes; /* as in clients_describe */
	json_t *portals;
	char cluster[9];
};

/* NVMe's form of a key: base64 of its bytes and their CRC-32. */
static const char *encode_key(const uint8_t key[META_SECRET_BYTES], char text[BASE64_BYTES])
{
	uint8_t bytes[META_SECRET_BYTES + 4];

	nvme_put(mempcpy(bytes, key, META_SECRET_BYTES), 4,
		 crc32_gzip_refl(0, key, META_SECRET_BYTES));
	EVP_EncodeBlock((uint8_t *)text, bytes, sizeof(bytes));
	return text;
}

static uint64_t generation_of(const json_t *volume)
{
	return (uint64_t)json_integer_value(json_object_get(volume, "generation"));
}

/*
 * The digest in its identity does not depend on the key, so that a new key replaces the old one.
 * An identity has 255 bytes at most, and the script adds the machine to it.
 */
static void print_tls_key(const struct script *s, const json_t *volume)
{
	uint8_t key[META_SECRET_BYTES] = {0}, digest[SHA256_DIGEST_LENGTH];
	char text[BASE64_BYTES], subsystem[NVME_NQN_BYTES];
	const char *uuid = get_text(volume, "uuid");

	nvme_name_format(uuid, generation_of(volume), "", subsystem);
	(void)meta_client_derive_key(&s->client, uuid, generation_of(volume), key);
	SHA256((const uint8_t *)subsystem, strlen(subsystem), digest);
	EVP_EncodeBlock((uint8_t *)text, digest, sizeof(digest));
	fprintf(s->f, "NVMe1R01 %s %s %.*s ", s->client.nqn, subsystem,
		strlen(s->client.nqn) > LONG_NQN ? 8 : (int)sizeof(text), text);
	fprintf(s->f, "NVMeTLSkey-1:01:%s:\n", encode_key(key, text));
}

static void print_addresses(const struct script *s, const json_t *report)
{
	FOR_ITEMS (address, json_object_get(report, "addresses")) {
		const char *text = json_string_value(address) ?: "";

		fprintf(s->f, " %.*s", (int)strspn(text, "0123456789abcdef.:"), text);
	}
	fputc('\n', s->f);
}

static void print_nvme_script(const struct script *s)
{
	json_auto_t *hosts = json_object();
	char text[BASE64_BYTES];

	fprintf(s->f,
		"[ \"$(id -u)\" = 0 ] || { echo 'xbd: run this as root' >&2; exit 1; }\n"
		"mkdir -p /etc/nvme/xbd\numask 077\ncat >/etc/nvme/xbd/%s.new <<'SCRIPT'\n"
		"cluster=%s\nclient=%s\nnqn=%s\nsecret=%s\nportals='",
		s->cluster, s->cluster, s->client.name, s->client.nqn,
		s->client.has_secret ? FORMAT("DHHC-1:00:%s:", encode_key(s->client.secret, text))
				     : "");
	FOR_ITEMS (v, s->volumes)
		FOR_ITEMS (host, json_object_get(v, "portals"))
			if (!json_object_get(hosts, json_string_value(host))) {
				json_object_set(hosts, json_string_value(host), host);
				print_addresses(
					s, json_object_get(s->portals, json_string_value(host)));
			}
	fputs("'\nvolumes='", s->f);
	FOR_ITEMS (v, s->volumes)
		fprintf(s->f, "%s %s\n", get_text(v, "name"), get_text(v, "uuid"));
	fputs("'\nkeys='", s->f);
	FOR_ITEMS (v, s->volumes)
		if (s->client.uses_tls)
			print_tls_key(s, v);
	fprintf(s->f, "'\n%sSCRIPT\nexec sh /etc/nvme/xbd/%s.new \"${@:-install}\" </dev/null\n",
		script_nvme, s->cluster);
}

static void print_nbd_script(const struct script *s)
{
	uint8_t key[META_SECRET_BYTES] = {0};
	char text[2 * sizeof(key) + 1];

	fprintf(s->f, "cluster=%s\nclient=%s\nportals='", s->cluster, s->client.name);
	FOR_ITEMS (v, s->volumes)
		FOR_ITEMS (host, json_object_get(v, "portals")) {
			const json_t *report = json_object_get(s->portals, json_string_value(host));
			json_int_t port = json_integer_value(json_object_get(report, "nbd_port"));

			if (!port)
				continue;
			fprintf(s->f, "%s %lld", get_text(v, "name"), port);
			print_addresses(s, report);
		}
	fputs("'\nkeys='", s->f);
	FOR_ITEMS (v, s->volumes) {
		(void)meta_client_derive_key(&s->client, NULL, generation_of(v), key);
		text_hex_format(key, sizeof(key), text);
		fprintf(s->f, "%s+%s:%s\n", s->client.name, get_text(v, "name"), text);
	}
	fprintf(s->f, "'\n%s", script_nbd);
}

static int print_script(struct cli *c, struct script *s, json_t *client, bool is_nbd)
{
	char *text = NULL;
	size_t len;

	s->f = open_memstream(&text, &len);
	if (!s->f)
		return cli_result(c, cluster_fail_memory(&c->cluster));
	fprintf(s->f,
		"#!/bin/sh\n# Connects client %s to its xbd volumes. It contains the client's "
		"secret.\nset -eu\n",
		s->client.name);
	(is_nbd || !*s->client.nqn ? print_nbd_script : print_nvme_script)(s);
	fclose(s->f);
	cli_print(c, "%s", text);
	PACK_INTO(client, "{s:s}", "script", text);
	free(text);
	return cli_json(c, json_incref(client));
}

int client_print_script(struct cli *c, const char *name, bool is_nbd)
{
	json_auto_t *portals = NULL, *list = NULL;
	struct cluster *cl = &c->cluster;
	AUTO(meta_volumes) volumes = {0};
	AUTO(meta_clients) all = {0};
	struct meta_cluster record;
	struct script s = {0};
	json_t *client;
	int err = clients_load(cl, &all) ?: cluster_list_volumes(cl, &volumes);

	err = err ?: cluster_result(cl, meta_cluster_get(cl->meta, &record));
	if (cli_result(c, err ?: portals_load(cl, &portals)))
		return CMD_FAILED;
	list = json_pack("{s:o}", "clients", clients_describe(all.record, &volumes, portals));
	client = meta_clients_find(list, "clients", "name", name);
	if (!meta_client_read(meta_clients_find(all.record, "clients", "name", name), &s.client))
		return cli_error(c, -XBD_ESTALE, "another command has removed client %s", name);
	s.volumes = json_object_get(client, "volumes");
	s.portals = portals;
	snprintf(s.cluster, sizeof(s.cluster), "%.8s", UUID_TEXT(&record.uuid));
	return print_script(c, &s, client, is_nbd);
}
