/* SPDX-License-Identifier: BSD-2-Clause */
/* How the daemons are: whether they answer, what they serve, how much space they have. */
#include <string.h>

#include "cluster/daemons.h"
#include "cluster/health.h"
#include "metrics/parts.h"
#include "proto/wire.h"

/* A number or a truth value in an answer: "status.store.slots". */
struct gauge {
	const char *name, *path;
	double unit; /* what 1 stands for */
	const char *help;
};

static const struct gauge gauges[] = {
	{"uptime_seconds", "status.uptime_ms", 1e-3, "time since the daemon started"},
	{"volume_size_bytes", "status.volume.size", 1, "size of the volume"},
	{"volume_serving", "status.serving", 1, "1: the export serves requests; 0: they wait"},
	{"volume_taken_over", "status.dead", 1, "1: another host has taken over the volume"},
	{"volume_clients", "status.clients", 1, "connections of NBD clients"},
	{"volume_tls_files_usable", "status.tls.usable", 1,
	 "0: the current TLS files are unreadable or invalid, and older ones are in use"},
	{"volume_moved_bytes_total", "status.moves.bytes", 1,
	 "data copied by moves to other nodes since the start"},
	{"volume_repaired_bytes_total", "status.moves.repaired", 1,
	 "data copied to replicas that lacked it since the start, moves included"},
	{"coordinator_memory_bytes", "stats.co.mem_bytes", 1, "memory of the coordinator"},
	{"store_size_bytes", "status.store.slots", XBD_BLOCK_SIZE, "room for data in the store"},
	{"store_free_bytes", "status.store.slots_free", XBD_BLOCK_SIZE, "of this, not in use"},
	{"store_shards", "status.store.shards", 1, "shards that the store holds"},
	{"store_shards_max", "status.store.shards_max", 1, "shards that it can hold"},
	{"store_memory_bytes", "status.store.mem_bytes", 1, "memory of the store"},
	{"store_failed", "status.store.failed", 1, "1: out of service after a disk error"},
	{"store_no_space", "status.store.no_space", 1,
	 "1: the storage below the store is full, new data is refused"},
	{"net_mtu_bytes", "status.net.mtu", 1, "MTU of the daemon's network interface"},
	{NULL},
};

/* NULL = this version of the daemon does not say. */
static const json_t *find_value(const json_t *o, const char *path)
{
	char key[32];

	while (o && *path) {
		size_t len = strcspn(path, ".");

		snprintf(key, sizeof(key), "%.*s", (int)len, path);
		o = json_object_get(o, key);
		path += len + (path[len] == '.');
	}
	return o;
}

static void print_gauge(FILE *f, const json_t *daemons, const struct gauge *g)
{
	size_t i, len = strlen(g->name);
	bool total = len > 6 && !strcmp(g->name + len - 6, "_total");
	struct labels l;
	struct family m;
	const json_t *d;

	family_begin(&m, f, total ? "counter" : "gauge", g->name, g->help);
	json_array_foreach(daemons, i, d)
	{
		const json_t *v = find_value(d, g->path);

		labels_of_daemon(&l, d);
		if (json_is_boolean(v))
			family_sample(&m, "", &l, json_is_true(v));
		else if (v)
			family_sample(&m, "", &l, json_number_value(v) * g->unit);
	}
}

static void print_up(FILE *f, const json_t *daemons)
{
	struct labels l;
	struct family m;
	const json_t *d;
	size_t i;

	family_begin(&m, f, "gauge", "up",
		     "1: the daemon answers; 0: it hangs, or ended without removing its socket");
	json_array_foreach(daemons, i, d)
	{
		labels_of_daemon(&l, d);
		family_sample(&m, "", &l, json_object_get(d, "status") != NULL);
	}
	family_begin(&m, f, "gauge", "build_info", "1; the version that the daemon runs");
	json_array_foreach(daemons, i, d)
	{
		const char *version = daemon_text(json_object_get(d, "status"), "version");

		labels_of_daemon(&l, d);
		labels_add(&l, &l, "version", version);
		if (*version)
			family_sample(&m, "", &l, 1);
	}
}

static void print_health(FILE *f, const json_t *daemons)
{
	struct labels l, one;
	struct family m;
	const json_t *d;
	size_t i;

	family_begin(&m, f, "gauge", "health",
		     "1 for the state that the daemon is in, as \"xbd status\" calls it");
	json_array_foreach(daemons, i, d)
	{
		enum health is = health_of_daemon(json_object_get(d, "status"));

		labels_of_daemon(&l, d);
		for (unsigned h = 0; h < HEALTH_END; h++) {
			labels_add(&one, &l, "state", health_word(h));
			family_sample(&m, "", &one, h == is);
		}
	}
}

/* Of the certificates for NBD clients. */
static void print_certificates(FILE *f, const json_t *daemons)
{
	const json_t *d, *a;
	struct labels l;
	struct family m;
	size_t i, k;

	family_begin(&m, f, "gauge", "volume_certificate_seconds",
		     "time until the certificate for NBD clients ends");
	json_array_foreach(daemons, i, d)
	{
		labels_of_daemon(&l, d);
		json_array_foreach(json_object_get(json_object_get(d, "status"), "access"), k, a)
		{
			if (json_object_get(a, "certificate_days"))
				family_sample(&m, "", &l,
					      (double)daemon_number(a, "certificate_days") * 86400);
		}
	}
}

static void print_tls_files(FILE *f, const json_t *daemons)
{
	const json_t *d, *file;
	struct labels l, one;
	struct family m;
	size_t i, k;

	family_begin(&m, f, "gauge", "volume_tls_file_seconds",
		     "time until the first certificate or CRL in a TLS file expires");
	json_array_foreach(daemons, i, d)
	{
		labels_of_daemon(&l, d);
		json_array_foreach(find_value(d, "status.tls.files"), k, file)
		{
			labels_add(&one, &l, "file", daemon_text(file, "file"));
			family_sample(&m, "", &one, (double)daemon_number(file, "seconds"));
		}
	}
}

static void print_keys(FILE *f, const json_t *daemons)
{
	const json_t *d, *key;
	struct labels l, one;
	struct family m;
	char id[24];
	size_t i, k;

	family_begin(&m, f, "gauge", "key_in_use",
		     "1: the daemon signs its packets with this key; 0: it only accepts the key");
	json_array_foreach(daemons, i, d)
	{
		labels_of_daemon(&l, d);
		json_array_foreach(find_value(d, "status.net.keys"), k, key)
		{
			snprintf(id, sizeof(id), "%u", (unsigned)daemon_number(key, "id"));
			labels_add(&one, &l, "key", id);
			labels_add(&one, &one, "level", daemon_text(key, "level"));
			family_sample(&m, "", &one, daemon_true(key, "signs"));
		}
	}
}

void metrics_print_state(FILE *f, const json_t *daemons)
{
	print_up(f, daemons);
	print_health(f, daemons);
	for (const struct gauge *g = gauges; g->name; g++)
		print_gauge(f, daemons, g);
	print_certificates(f, daemons);
	print_tls_files(f, daemons);
	print_keys(f, daemons);
}
