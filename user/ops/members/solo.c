/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/solo.h"

#include <dirent.h>
#include <fcntl.h>
#include <grp.h>
#include <netinet/in.h>
#include <pwd.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/meta/etcd_dump.h"
#include "sys/config/nets.h"
#include "ops/child.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define SOLO_DIR   SITE_ETCD_DIR "/recovery"
#define SOLO_PEM   SITE_ETCD_DIR "/recovery.pem"
#define SOLO_LOG   "/run/xbd-recovery.log"
#define LOOPBACK   "127.0.0.1"
#define START_MS   120000u
#define STOP_MS	   30000u
#define COPY_TRIES 5

struct launch {
	uid_t uid;
	gid_t gid;
	char from[PATH_MAX]; /* "" = none */
	char name[XBD_NAME_MAX + 1], token[XBD_UUID_TEXT + XBD_NAME_MAX + 1];
	char peer_url[HOST_URL_MAX], listen_peer[HOST_URL_MAX], listen_client[HOST_URL_MAX];
};

/* --- in the child --- */

static int copy_file(int from_dir, int to_dir, const char *name)
{
	int in = openat(from_dir, name, O_RDONLY | O_CLOEXEC);
	int out =
		in < 0 ? -1 : openat(to_dir, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	int err = out < 0 ? -errno : 0;
	struct stat before, after;
	char buf[1 << 16];
	ssize_t n = 0;

	if (!err && fstat(in, &before))
		err = -errno;
	while (!err && (n = file_read_all(in, buf, sizeof(buf))) > 0)
		err = file_write_all(out, buf, (size_t)n);
	err = err ?: n < 0 ? (int)n : file_sync(out);
	if (!err &&
	    (fstat(in, &after) || memcmp(&before.st_mtim, &after.st_mtim, sizeof(after.st_mtim))))
		err = -EAGAIN;
	if (in >= 0)
		close(in);
	if (out >= 0)
		close(out);
	return err;
}

static int copy_directory(const char *seat, const char *part)
{
	char from[PATH_MAX + 16], to[sizeof(SOLO_DIR) + 16];
	int target, err = 0;
	DIR *dir;

	snprintf(from, sizeof(from), "%s/member/%s", seat, part);
	snprintf(to, sizeof(to), SOLO_DIR "/member/%s", part);
	dir = mkdir(to, 0700) ? NULL : opendir(from);
	target = dir ? open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	if (target < 0)
		err = -errno;
	for (const struct dirent *e; !err && dir && (e = readdir(dir));)
		if (e->d_name[0] != '.' && !strstr(e->d_name, ".tmp"))
			err = copy_file(dirfd(dir), target, e->d_name);
	if (dir)
		closedir(dir);
	if (target < 0)
		return err;
	err = err ?: file_sync(target);
	close(target);
	return err;
}

/*
 * The unit's etcd keeps running. Without a majority it hardly writes, and a file that it has
 * written meanwhile is copied again. The log comes last, because it may be newer than the database.
 */
static int copy_seat(const char *seat)
{
	int err = -EAGAIN;

	for (int i = 0; i < COPY_TRIES && err == -EAGAIN; i++) {
		site_remove_tree(SOLO_DIR);
		err = mkdir(SOLO_DIR, 0700) || mkdir(SOLO_DIR "/member", 0700) ? -errno : 0;
		err = err ?: copy_directory(seat, "snap") ?: copy_directory(seat, "wal");
	}
	if (err)
		dprintf(STDERR_FILENO, "cannot copy %s: %s\n", seat,
			err == -EAGAIN ? "it keeps changing; stop " UNIT_ETCD " first"
				       : strerror(-err));
	return err;
}

static int run_etcd(void *launch)
{
	const struct launch *l = launch;
	int log = open(SOLO_LOG, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	char members[sizeof(l->name) + sizeof(l->peer_url)];
	const pid_t parent = getppid();
	/* NOLINTBEGIN(bugprone-suspicious-missing-comma): the paths are joined literals */
	/* clang-format off */
	const char *const words[] = {"etcd", "--logger=zap", "--log-level=error", "--name", l->name,
		"--data-dir", SOLO_DIR, "--listen-peer-urls", l->listen_peer,
		"--listen-client-urls", l->listen_client,
		"--advertise-client-urls", l->listen_client,
		"--initial-advertise-peer-urls", l->peer_url, "--initial-cluster", members,
		"--initial-cluster-token", l->token,
		"--client-cert-auth", "--trusted-ca-file", SITE_CA,
		"--cert-file", SOLO_PEM, "--key-file", SOLO_PEM,
		"--peer-client-cert-auth", "--peer-trusted-ca-file", SITE_CA,
		"--peer-cert-file", SOLO_PEM, "--peer-key-file", SOLO_PEM,
		*l->from ? "--force-new-cluster" : NULL, NULL};
	/* clang-format on */
	/* NOLINTEND(bugprone-suspicious-missing-comma) */

	snprintf(members, sizeof(members), "%s=%s", l->name, l->peer_url);
	if (log < 0 || dup2(log, STDERR_FILENO) < 0 || dup2(log, STDOUT_FILENO) < 0)
		return 1;
	umask(077);
	/* A change of the user clears the signal. */
	if (setgroups(0, NULL) || setgid(l->gid) || setuid(l->uid) ||
	    prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent ||
	    (*l->from && copy_seat(l->from)))
		return 1;
	execvpe(*words, (char *const *)words, (char *const[]){NULL});
	dprintf(STDERR_FILENO, "cannot run etcd: %s\n", strerror(errno));
	return 1;
}

/* --- in the parent --- */

/* Both sockets are open together, so that the ports differ. */
static int choose_ports(struct site *s, struct launch *l)
{
	char *const urls[] = {l->listen_peer, l->listen_client};
	int fd[2], err = 0;

	for (int i = 0; i < 2; i++) {
		struct sockaddr_in at = {0};

		fd[i] = socket_listen(SOCK_STREAM, LOOPBACK, 0);
		if (fd[i] < 0 ||
		    getsockname(fd[i], (struct sockaddr *)&at, &(socklen_t){sizeof(at)}))
			err = site_fail(s, -EIO, "cannot listen on " LOOPBACK ": is lo up?");
		snprintf(urls[i], HOST_URL_MAX, "https://" LOOPBACK ":%u", ntohs(at.sin_port));
	}
	for (int i = 0; i < 2; i++)
		if (fd[i] >= 0)
			close(fd[i]);
	return err;
}

static int prepare_directory(struct site *s, struct launch *l)
{
	AUTO_CERT *ca = pki_parse_cert(get_text(s->roster, "ca")), *cert = NULL;
	AUTO_KEY *ca_key = site_unseal(s);
	const struct passwd *user = getpwnam("xbd");
	AUTO_TEXT *pem = NULL;

	if (!ca_key)
		return -XBD_ECORRUPT;
	if (!user)
		return site_fail(s, -ENOENT,
				 "the user xbd does not exist: install the package xbd");
	l->uid = user->pw_uid;
	l->gid = user->pw_gid;
	if (mkdir(SITE_ETCD_DIR, 0700) ? errno != EEXIST : lchown(SITE_ETCD_DIR, l->uid, l->gid))
		return FILE_FAIL(s->cl.why, -errno, "create", SITE_ETCD_DIR);
	solo_discard();
	cert = pki_issue(s->key, l->name, LOOPBACK, ca, ca_key);
	pem = pki_format(s->key, cert);
	return site_write(s, SOLO_PEM, cert ? pem : NULL, SITE_DAEMONS);
}

/* etcd logs JSON; a panic or this file's own message is plain text. */
static int explain_exit(struct site *s)
{
	AUTO_TEXT *log = foreign_read(SOLO_LOG, SITE_FILE_MAX);
	json_auto_t *first = log ? json_loads(log, JSON_DISABLE_EOF_CHECK, NULL) : NULL;

	if (first)
		return site_fail(s, -EIO, "etcd has failed: %.200s %.200s", get_text(first, "msg"),
				 get_text(first, "error"));
	return site_fail(s, -EIO, "etcd has failed: %.*s", log ? (int)strcspn(log, "\n") : 0,
			 log ?: "");
}

/* Its ID, or 0. A copy may list former members too. */
static uint64_t find_leader(struct site *s)
{
	struct etcd_members all;

	if (site_list_etcd(s, &all))
		return 0;
	FOR_EACH (m, all)
		if (m->leader)
			return m->id;
	return 0;
}

static int await_leader(struct site *s, struct solo *e)
{
	struct deadline d = {.timeout_ms = START_MS};
	const unsigned timeout_ms = s->conf.etcd.timeout_ms;
	int err = 0, result;

	s->conf.etcd.timeout_ms = SITE_QUERY_MS; /* so that an exit is noticed soon */
	while (!err && !(e->member = find_leader(s))) {
		if (process_reap(e->pid, &result))
			e->pid = 0;
		err = e->pid ? cluster_wait(&s->cl, &d) : explain_exit(s);
	}
	s->conf.etcd.timeout_ms = timeout_ms;
	site_disconnect(s);
	return err == -ETIMEDOUT ? site_fail(s, err, "etcd has not started: see " SOLO_LOG) : err;
}

static int start_etcd(struct site *s, struct solo *e, const json_t *host, const char *from)
{
	struct launch l = {0};
	struct child etcd = {0};
	int err;

	*e = (struct solo){0};
	if (from)
		snprintf(l.from, sizeof(l.from), SITE_ETCD_DIR "/%s", from);
	snprintf(l.name, sizeof(l.name), "%s", get_text(host, "name"));
	snprintf(l.token, sizeof(l.token), "%s-%s", get_text(s->roster, "uuid"),
		 get_text(host, "seat"));
	host_url(host, PORT_PEER, l.peer_url);
	if ((err = prepare_directory(s, &l) ?: choose_ports(s, &l)))
		return err;
	site_disconnect(s);
	if ((err = child_fork(&s->cl, &etcd, run_etcd, &l, sizeof(l))))
		return err;
	e->pid = etcd.pid;
	snprintf(e->location, sizeof(e->location), "etcd:%.50s", l.listen_client);
	s->location = e->location;
	return await_leader(s, e);
}

/*
 * The copy is only read. --force-new-cluster may cut entries off its log that the database has
 * applied: it then ignores writes, keeps former members, and gives new members other data.
 */
int solo_start(struct site *s, struct solo *e, const json_t *host, const char *from)
{
	json_auto_t *keys = json_array();
	int err = start_etcd(s, e, host, from);

	if (!from)
		return err;
	err = err ?: site_connect(s) ?: etcd_dump(s->etcd, keys, s->cl.why, sizeof(s->cl.why));
	if (err && err != -EINTR && err != -ECANCELED)
		return site_fail(s, err, "%s; if its data is damaged, add --from-backup",
				 s->cl.why);
	err = err ?: solo_stop(s, e) ?: start_etcd(s, e, host, NULL) ?: site_connect(s);
	return err ?: etcd_load(s->etcd, keys, s->cl.why, sizeof(s->cl.why));
}

/* Its log is durable, so it does not matter whether it takes SIGTERM well. */
int solo_stop(struct site *s, struct solo *e)
{
	const int64_t kill_ms = clock_now_ms() + STOP_MS;
	int result;

	site_disconnect(s);
	s->location = NULL;
	if (e->pid)
		process_signal(e->pid, SIGTERM);
	while (e->pid && !process_reap(e->pid, &result)) {
		if (clock_now_ms() > kill_ms + STOP_MS)
			return site_fail(s, -ETIMEDOUT, "etcd (process %d) does not end",
					 (int)e->pid);
		if (clock_now_ms() > kill_ms)
			process_signal(e->pid, SIGKILL);
		clock_sleep_ms(20);
	}
	e->pid = 0;
	return 0;
}

int solo_install(struct site *s, const json_t *host)
{
	char path[sizeof(SITE_ETCD_DIR) + XBD_NAME_MAX + 1];
	int err;

	snprintf(path, sizeof(path), SITE_ETCD_DIR "/%s", get_text(host, "seat"));
	err = file_move(SOLO_DIR, path);
	return err ? FILE_FAIL(s->cl.why, err, "create", path) : 0;
}

void solo_discard(void)
{
	site_remove_tree(SOLO_DIR);
	(void)unlink(SOLO_PEM);
}
