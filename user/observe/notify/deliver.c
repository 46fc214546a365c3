/* SPDX-License-Identifier: BSD-2-Clause */
/* Hands a message to the configured command, or to sendmail. It is never part of a command line. */
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_text.h"
#include "control/commit/events.h"
#include "observe/notify/notify.h"
#include "sys/config/lists.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define TICK_MS	       500u
#define SPOOL	       "/run/xbd-notify" /* as in the unit */
#define UNIT_FILE      "/lib/systemd/system/xbd-notify@.service"
#define UNIT_TIMEOUT_S (NOTIFY_TIMEOUT_S + 20)

static bool find_sendmail(char path[PATH_MAX])
{
	char all[PATH_MAX], *rest = all;

	snprintf(all, sizeof(all), "%.4000s:/usr/sbin:/usr/lib", getenv("PATH") ?: "");
	for (const char *dir; (dir = strsep(&rest, ":"));) {
		snprintf(path, PATH_MAX, "%.4000s/sendmail", dir);
		if (*dir == '/' && !access(path, X_OK))
			return true;
	}
	return false;
}

bool deliver_is_possible(const struct conf_notify *conf)
{
	char to[LIST_TEXT];

	(void)recipients_parse(conf->mail_to, to, NULL, 0);
	return *conf->command || (*to && find_sendmail((char[PATH_MAX]){0}));
}

int deliver_run(const struct notify_setup *s, struct program *p, unsigned timeout_s, bool may_stop)
{
	const int64_t end_ms = clock_now_ms() + timeout_s * 1000ll;
	int err = program_start(p);

	while (!err && !program_wait(p, TICK_MS)) {
		if (may_stop && process_is_stopping())
			err = -EINTR;
		else if (clock_now_ms() >= end_ms)
			err = -ETIMEDOUT;
		else if (s->tick)
			s->tick(s->ctx);
	}
	program_kill(p);
	return err;
}

static const char *find_last_line(char *text)
{
	size_t len = strlen(text);

	while (len && text[len - 1] == '\n')
		text[--len] = 0;
	return strrchr(text, '\n') ? strrchr(text, '\n') + 1 : text;
}

const char *deliver_explain(const struct program *p, int err, char *text, size_t size)
{
	char line[300];

	event_clean_text(p->error_output.len ? find_last_line(p->error_output.text) : "", line,
			 sizeof(line));
	if (err == -ETIMEDOUT)
		snprintf(text, size, "did not finish in time, and was killed");
	else if (err)
		snprintf(text, size, "cannot be started: %s", strerror(-err));
	else
		snprintf(text, size, "%s %d%s%s",
			 p->signal ? "was killed by signal" : "exited with status",
			 p->signal ?: p->status, *line ? ": " : "", line);
	return text;
}

/* In a file, so that a command that reads nothing blocks nobody. Returns it, or -1. */
static int write_input(const json_t *message, const char *mail_to)
{
	int fd = memfd_create("message", MFD_CLOEXEC);
	FILE *f = fd < 0 ? NULL : fdopen(fcntl(fd, F_DUPFD_CLOEXEC, 0), "w");

	if (f && mail_to) {
		message_print_mail(f, message, mail_to);
	} else if (f) {
		json_dumpf(message, f, JSON_COMPACT);
		fputc('\n', f);
	}
	if (f && !fclose(f) && !lseek(fd, 0, SEEK_SET))
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}

int deliver_here(const struct notify_setup *s, const json_t *message, char why[CLUSTER_WHY_MAX])
{
	const struct conf_notify *conf = &s->conf.notify;
	const char *shell[] = {"/bin/sh", "-c", PROGRAM_RUN_SCRIPT, NULL};
	char path[PATH_MAX], to[LIST_TEXT], *rest = to, text[400];
	const char *mailer[LIST_ENTRIES + 4] = {path, "-i", "--"};
	struct program p = {.words = *conf->command ? shell : mailer,
			    .script = *conf->command ? conf->command : NULL,
			    .out = PROGRAM_NULL,
			    .errors = PROGRAM_CAPTURE,
			    .has_group = true};
	int err;

	if (!*conf->command && (!*conf->mail_to || !find_sendmail(path)))
		return text_why(why, CLUSTER_WHY_MAX, -XBD_ECONFIG,
				"this host cannot send messages: set notify.command, or %s",
				*conf->mail_to ? "install a mailer that provides sendmail"
					       : "notify.mail_to");
	/* One wrong entry does not keep a message from the other recipients, but fails a test. */
	if (recipients_parse(conf->mail_to, to, text, sizeof(text)) && !*conf->command &&
	    (!*to || !strcmp(get_text(message, "reason"), notify_reason_words[NOTIFY_TEST])))
		return text_why(why, CLUSTER_WHY_MAX, -XBD_ECONFIG, "notify.mail_to: %s", text);
	p.in = write_input(message, *conf->command ? NULL : to);
	for (unsigned i = 0; i < LIST_ENTRIES; i++)
		mailer[3 + i] = strsep(&rest, ",");
	if (p.in < 0)
		return text_why(why, CLUSTER_WHY_MAX, -ENOMEM, "out of memory");
	err = deliver_run(s, &p, NOTIFY_TIMEOUT_S, false);
	if (err || p.status)
		err = text_why(why, CLUSTER_WHY_MAX, -EIO, "%s %s",
			       *conf->command ? "notify.command" : "sendmail",
			       deliver_explain(&p, err, text, sizeof(text)));
	close(p.in);
	program_free(&p);
	return err;
}

/* The unit reads the default settings. */
static bool has_unit(const struct notify_setup *s)
{
	return !s->config && !geteuid() && !access("/run/systemd/system", F_OK) &&
	       (!access("/usr" UNIT_FILE, F_OK) || !access("/usr/local" UNIT_FILE, F_OK));
}

static int write_spool(const char *path, const json_t *message)
{
	struct new_file f = {0};
	int err = mkdir(SPOOL, 0700) && errno != EEXIST
			  ? -errno
			  : file_begin(&f, AT_FDCWD, path, NULL, 0600);

	if (err)
		return err;
	json_dumpf(message, f.out, JSON_COMPACT);
	return file_commit(&f, FILE_NO_SYNC);
}

/* The unit runs "xbd --json notify send", whose last line is its error. */
static json_t *read_unit_error(const char *path)
{
	char text[4096] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return NULL;
	(void)file_read_all(fd, text, sizeof(text) - 1);
	close(fd);
	return json_loads(find_last_line(text), 0, NULL);
}

int deliver(const struct notify_setup *s, const json_t *message, char why[CLUSTER_WHY_MAX])
{
	char unit[64], input[64], errors[64], text[400];
	struct program p = {.words = (const char *[]){"systemctl", "start", unit, NULL},
			    .in = PROGRAM_NULL,
			    .errors = PROGRAM_CAPTURE};
	json_auto_t *report = NULL;
	const char *cause;
	int err;

	if (!has_unit(s))
		return deliver_here(s, message, why);
	snprintf(unit, sizeof(unit), "xbd-notify@%d.service", (int)getpid());
	snprintf(input, sizeof(input), SPOOL "/%d.json", (int)getpid());
	snprintf(errors, sizeof(errors), SPOOL "/%d.errors", (int)getpid());
	err = write_spool(input, message);
	if (err)
		return file_fail(why, CLUSTER_WHY_MAX, err, "write", input);
	err = deliver_run(s, &p, UNIT_TIMEOUT_S, false);
	report = read_unit_error(errors);
	cause = json_string_value(json_object_get(json_object_get(report, "error"), "message"));
	if (cause)
		err = text_why(why, CLUSTER_WHY_MAX, -EIO, "%s", cause);
	else if (err || p.status)
		err = text_why(why, CLUSTER_WHY_MAX, -EIO, "\"systemctl start %s\" %s", unit,
			       deliver_explain(&p, err, text, sizeof(text)));
	(void)unlink(input);
	(void)unlink(errors);
	program_free(&p);
	return err;
}
