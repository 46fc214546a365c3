/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/facts.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/un.h>
#include <unistd.h>

#include "control/query/backups.h"
#include "ops/unit.h"
#include "base/version.h"
#include "control/admin/admin.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/query/waiting.h"
#include "engine/health/hosts.h"
#include "engine/health/relay.h"
#include "sys/config/effect.h"
#include "sys/io/clock.h"
#include "ops/host/serial.h"
#include "ops/host/tree.h"
#include "ops/members/nodes.h"
#include "ops/members/offering.h"
#include "ops/members/server.h"

#define DAEMONS_EVERY_MS  10000
#define DAEMONS_MS	  1000u
#define ETCD_MS		  3000u
#define PROBLEM_MS	  3000 /* an election or a concurrent change has passed by then */
#define SERVICE_MS	  5000 /* a restart has ended by then */
#define FINDINGS_MAX	  8u
#define FAILURE_BYTES_MAX 8192u
#define SOCKET_SUFFIX	  ".sock"

/* Unlike a request, this does not wait for a daemon that hangs. */
static bool is_served(const char *dir, const char *file)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	bool served = snprintf(sa.sun_path, sizeof(sa.sun_path), "%s/%s", dir, file) <
			      (int)sizeof(sa.sun_path) &&
		      (!foreign_connect(fd, &sa) || errno == EAGAIN);

	if (fd >= 0)
		close(fd);
	return served;
}

/* On the secondary of a mirror, a standby waits without a socket. */
static void add_waiting(json_t *sockets, const char *run_dir)
{
	struct waiting_list all;
	char name[XBD_NAME_MAX + 16];

	waiting_list(&all, run_dir, NULL);
	FOR_EACH (w, all) {
		snprintf(name, sizeof(name), "standby-%s", w->name);
		if (w->standby && !roster_has_text(sockets, name))
			json_array_append_new(sockets, json_string(name));
	}
	free(all.at);
}

/* Their names without the suffix, in a stable order. */
static json_t *list_sockets(const char *run_dir)
{
	struct tree_names files = tree_list("%s", run_dir);
	json_t *list = json_array();

	for (size_t i = 0; i < files.n; i++) {
		const char *dot = strrchr(files.name[i], '.');

		if (dot && !strcmp(dot, SOCKET_SUFFIX) && is_served(run_dir, files.name[i]))
			json_array_append_new(
				list, json_stringn(files.name[i], (size_t)(dot - files.name[i])));
	}
	tree_free(&files);
	add_waiting(list, run_dir);
	return list;
}

static const char *skip_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

/* A standby has the socket of an export while it owns its volume. */
static json_t *tag_volumes(const json_t *sockets, const char *prefix)
{
	char *tags = calloc(json_array_size(sockets) * VOLUME_TAG_LEN + 1, 1);
	size_t len = 0;
	json_t *text;

	FOR_ITEMS (name, sockets) {
		const char *volume = skip_prefix(json_string_value(name), prefix);

		if (tags && volume) {
			volume_tag(volume, tags + len);
			len += VOLUME_TAG_LEN;
		}
	}
	text = json_string(tags);
	free(tags);
	return text;
}

/* Only a daemon whose store works shows the disk: a device's name or number may be reused. */
static json_t *identify_disk(const json_t *known, const struct store_status *store,
			     const char *path)
{
	bool is_same = !strcmp(get_text(known, "path"), path) &&
		       (!store || !strcmp(get_text(known, "store"), store->uuid));
	char serial[SERIAL_MAX] = "";

	if (store)
		serial_read("", store->device, serial);
	text_sanitize(serial);
	return json_pack("{s:s, s:s, s:s}", "path", path, "store",
			 store	   ? store->uuid
			 : is_same ? get_text(known, "store")
				   : "",
			 "serial", *serial || !is_same ? serial : get_text(known, "serial"));
}

static json_t *load_failure(const struct site *s, const char *node)
{
	char path[CONF_PATH_MAX + XBD_NAME_MAX + 16];
	AUTO_TEXT *text = NULL;

	snprintf(path, sizeof(path), ADMIN_FAILURE_PATH, s->conf.run_dir, node);
	text = foreign_read(path, FAILURE_BYTES_MAX);
	return text ? json_loads(text, 0, NULL) : NULL;
}

struct disk_lists {
	const json_t *known; /* by node: path, store and serial */
	json_t *seen;	     /* the same, now */
	json_t *reported;
};

static void add_disk(const struct site *s, struct disk_lists *lists, const char *node,
		     const struct report *daemon)
{
	const struct store_status *store = daemon && daemon->status ? &daemon->status->store : NULL;
	json_auto_t *failure = load_failure(s, node);
	const char *error = failure ? get_text(failure, "error") : store ? store->fail_text : "";
	bool works = store && *store->device && !store->failed;
	struct xbd_conf conf = s->conf;
	char why[CONF_WHY_MAX], ip[SERVER_ADDRESS_MAX];
	const char *lost = own_node_lacks_address(s, node, ip) ? ip : NULL;
	const char *path;
	json_t *disk;

	if (!store)
		(void)conf_load_node(NULL, node, &conf, why, sizeof(why));
	path = store ? store->path : text_sanitize(conf.node.store);
	disk = identify_disk(json_object_get(lists->known, node), works ? store : NULL, path);
	if (!strncmp(error, path, strlen(path)) && !strncmp(error + strlen(path), ": ", 2))
		error += strlen(path) + 2;
	json_array_append_new(lists->reported,
			      json_pack("{s:s, s:s, s:s, s:s, s:s*, s:s*, s:o*}", "node", node,
					"path", path, "serial", get_text(disk, "serial"), "state",
					disk_state_word(daemon, failure), "error",
					*error ? error : NULL, "lost_address", lost, "scrubbed",
					works ? json_integer(store->scrub_ended) : NULL));
	json_object_set_new(lists->seen, node, disk);
}

static json_t *list_disks(struct site *s, const struct reports *daemons)
{
	json_auto_t *known = json_load_file(SITE_DISKS, 0, NULL), *seen = json_object();
	struct disk_lists lists = {.known = known, .seen = seen, .reported = json_array()};
	struct reports configured = {0};
	AUTO_TEXT *text = NULL;

	/* In the order of the files, so that the report stays the same. */
	daemons_find_absent(&configured, NULL);
	FOR_EACH (name, configured.absent)
		add_disk(s, &lists, *name, reports_find(daemons, "node", *name));
	reports_free(&configured);
	text = json_dumps(seen, JSON_INDENT(1));
	if (known || json_object_size(seen))
		(void)site_write(s, SITE_DISKS, text, SITE_PUBLIC);
	return lists.reported;
}

/* err: of the listing of the control sockets. */
static json_t *list_findings(const struct site *s, struct facts *f, const struct reports *daemons,
			     int err)
{
	struct findings all = {0};
	json_t *list;

	diagnose_daemons(&all, daemons);
	findings_about(&all, "host", get_text(s->self, "name"), HEALTH_GOOD);
	if (err)
		FINDINGS_ADD(&all, CHECK_FAILED, .other = s->conf.run_dir,
			     .reason = xbd_strerror(err));
	if (f->has_backups && unit_is_stopped(BACKUP_TIMER))
		FINDINGS_ADD(&all, BACKUP_TIMER_STOPPED, 0);
	(void)service_diagnose(&all, &s->conf, get_text(s->self, "name"));
	list = relay_encode(&all, FINDINGS_MAX, &f->failed);
	findings_free(&all);
	return list;
}

static void query_daemons(struct site *s, struct facts *f, json_t *sockets)
{
	static const char *const cmd = "status";
	AUTO(reports) daemons = {0};
	int err;

	if (json_equal(sockets, f->sockets) && clock_now_ms() - f->daemons_ms < DAEMONS_EVERY_MS)
		return;
	err = daemons_query_all(&daemons, s->conf.run_dir, NULL, &cmd, 1, DAEMONS_MS);
	daemons_find_absent(&daemons, NULL);
	json_decref(f->daemons);
	json_decref(f->sockets);
	f->daemons = json_pack("{s:o, s:o}", "disks", list_disks(s, &daemons), "findings",
			       list_findings(s, f, &daemons, err));
	f->sockets = json_incref(sockets);
	f->daemons_ms = clock_now_ms();
}

static void read_etcd_version(struct facts *f, const char *path, int64_t ctime)
{
	struct program p = {.words = (const char *const[]){path, "--version", NULL},
			    .in = PROGRAM_NULL,
			    .out = PROGRAM_CAPTURE,
			    .errors = PROGRAM_NULL};

	f->etcd_version[0] = 0;
	if (program_run(&p, ETCD_MS) != -ETIMEDOUT)
		f->etcd_ctime = ctime;
	if (p.output.text)
		(void)sscanf(p.output.text, "etcd Version: %31[0-9.]", f->etcd_version);
	program_free(&p);
}

/* A distribution's fix keeps the version. The unit copies the CAs whenever it starts etcd. */
static void add_etcd(json_t *report, struct facts *f)
{
	const char *path =
		access("/usr/local/bin/etcd", X_OK) ? "/usr/bin/etcd" : "/usr/local/bin/etcd";
	struct stat program, start;

	if (stat(path, &program))
		return;
	if (program.st_ctime != f->etcd_ctime)
		read_etcd_version(f, path, program.st_ctime);
	SET_FIELDS(report, "{s:s, s:b}", "etcd", f->etcd_version, "etcd_replaced",
		   !stat(SITE_ETCD_CA, &start) && program.st_ctime > start.st_mtime);
}

static void add_free_space(json_t *report)
{
	static const char *const dirs[] = {"/var/lib", "/var/lib/xbd", SITE_ETCD_DIR, NULL};
	json_int_t least = -1;
	struct statvfs fs;

	for (const char *const *dir = dirs; *dir; dir++)
		if (!statvfs(*dir, &fs) && fs.f_blocks &&
		    (least < 0 || (json_int_t)(fs.f_bavail * fs.f_frsize) < least))
			least = (json_int_t)(fs.f_bavail * fs.f_frsize);
	if (least >= 0)
		SET_FIELDS(report, "{s:I}", "free", least);
}

/* The daemons keep running after a mistake there, but ignore it or would not start again. */
static int check_settings(char why[CONF_WHY_MAX])
{
	AUTO(reports) configured = {0};
	struct xbd_conf conf;
	int err;

	conf_defaults(&conf);
	err = conf_load(NULL, &conf, why, CONF_WHY_MAX) ?: conf_check(&conf, why, CONF_WHY_MAX);
	daemons_find_absent(&configured, NULL);
	FOR_EACH (name, configured.absent) {
		struct xbd_conf own = conf;

		err = err ?: conf_load_node(NULL, *name, &own, why, CONF_WHY_MAX);
	}
	return err;
}

static void add_problem(json_t *report, struct facts *f)
{
	json_auto_t *state = json_load_file(SITE_REPORT, 0, NULL);
	const char *problem = get_text(state, "problem");
	int64_t now = clock_now_ms();
	char why[CONF_WHY_MAX];

	if (!state)
		problem = "it cannot keep its state in " SITE_REPORT;
	if (check_settings(why))
		problem = text_sanitize(why);
	if (state && now / 1000 - get_number(state, "uptime") >= SERVER_REPORT_AGE_S)
		problem = "it hangs";
	f->problem_ms = *problem ? f->problem_ms ?: now : 0;
	SET_FIELDS(report, "{s:s}", "problem", now - f->problem_ms < PROBLEM_MS ? "" : problem);
}

/* Those that it leaves to an export that does not run. */
static json_t *tag_unserved(const json_t *status, const json_t *sockets)
{
	json_auto_t *missing = json_array();

	FOR_ITEMS (volume, json_object_get(status, "not_offered")) {
		json_auto_t *owner = json_sprintf("export-%s", json_string_value(volume));
		json_auto_t *standby = json_sprintf("standby-%s", json_string_value(volume));

		if (!roster_has_text(sockets, json_string_value(owner)) &&
		    !roster_has_text(sockets, json_string_value(standby)))
			json_array_append(missing, owner);
	}
	return tag_volumes(missing, "export-");
}

static void add_service(json_t *report, struct site *s, struct facts *f, const json_t *sockets)
{
	json_auto_t *status = NULL;
	int64_t now = clock_now_ms();

	(void)daemon_call(&s->cl, SERVICE_KIND, SERVICE_NAME, "status", &status);
	f->no_service_ms = status ? 0 : f->no_service_ms ?: now;
	if (status || offering_is_expected(s))
		SET_FIELDS(report, "{s:b, s:o*}", "service",
			   status || now - f->no_service_ms < SERVICE_MS, "unserved",
			   tag_unserved(status, sockets));
}

json_t *facts_collect(struct site *s, struct facts *f)
{
	json_auto_t *sockets = list_sockets(s->conf.run_dir);
	json_t *report = json_pack("{s:s, s:o*, s:o*}", "version", XBD_VERSION_TEXT, "standbys",
				   tag_volumes(sockets, "standby-"), "exports",
				   tag_volumes(sockets, "export-"));

	query_daemons(s, f, sockets);
	json_object_update(report, f->daemons);
	add_service(report, s, f, sockets);
	add_etcd(report, f);
	add_free_space(report);
	add_problem(report, f);
	return report;
}
