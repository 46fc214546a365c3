/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/unit.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/file.h"

#define SYSTEMD_RUNS "/run/systemd/system" /* as sd_booted(3) says */
#define UNITS_DIR    "/etc/systemd/system"
#define WANTS_DIR    UNITS_DIR "/multi-user.target.wants/"
#define WORDS_MAX    10
#define NAME_BYTES   160
#define STATUS_BYTES 256
#define LINE_BYTES   (NAME_BYTES + STATUS_BYTES + 32)

#define TELL_EVERY_MS 2000u
#define START_LIMIT_S 120u    /* a large store that was not closed takes a minute to open */
#define RUN_LIMIT_MS  330000u /* above the units' own timeouts */

/* Its output goes to standard error, as a command may print JSON. */
static struct program describe_systemctl(const char *const *words)
{
	fflush(NULL);
	return (struct program){.words = words, .out = STDERR_FILENO};
}

static int get_result(const struct program *p)
{
	return p->status < 0 ? -EINTR : p->status;
}

int unit_run(const char *const *words)
{
	const char *all[WORDS_MAX + 1] = {"systemctl", "--quiet"};
	struct program p = describe_systemctl(all);

	for (size_t n = 2; *words; n++) {
		XBD_ASSERT(n < WORDS_MAX);
		all[n] = *words++;
	}
	return program_run(&p, RUN_LIMIT_MS) ?: get_result(&p);
}

static int run_systemctl(const char *verb, const char *unit)
{
	return unit_run((const char *[]){verb, unit, NULL});
}

char *unit_query(const char *const *words)
{
	struct program p = {.words = words, .out = PROGRAM_CAPTURE};

	if (!access(SYSTEMD_RUNS, F_OK))
		(void)program_run(&p, RUN_LIMIT_MS);
	return p.output.text;
}

/* What the daemon of a unit says that it does or waits for; "" = nothing. */
static void read_status(const char *unit, char *text, size_t size)
{
	char *status = unit_query((const char *[]){"systemctl", "show", "--property=StatusText",
						   "--value", unit, NULL});

	snprintf(text, size, "%s", status ?: "");
	text[strcspn(text, "\n")] = 0;
	free(status);
}

/* Say what keeps a unit from starting, each time that it is something else. */
static void tell_wait(const char *unit, char said[LINE_BYTES])
{
	char status[STATUS_BYTES], line[LINE_BYTES];

	read_status(unit, status, sizeof(status));
	snprintf(line, sizeof(line), "waiting for %s to start%s%s", unit, *status ? ": " : "",
		 status);
	if (!strcmp(line, said))
		return;
	memcpy(said, line, sizeof(line));
	cli_note("%s", line);
}

/* As run_systemctl, or -ETIMEDOUT: it goes on without us. */
static int run_start(const char *verb, const char *unit)
{
	const char *const words[] = {"systemctl", "--quiet", verb, unit, NULL};
	char said[LINE_BYTES] = "";
	struct program p = describe_systemctl(words);
	int err = program_start(&p);

	if (err)
		return err;
	for (unsigned ms = TELL_EVERY_MS; !program_wait(&p, TELL_EVERY_MS); ms += TELL_EVERY_MS) {
		if (ms >= START_LIMIT_S * 1000) {
			program_kill(&p);
			return -ETIMEDOUT;
		}
		tell_wait(unit, said);
	}
	return get_result(&p);
}

int unit_start(struct cli *c, const char *verb, const char *template, const char *instance)
{
	char unit[NAME_BYTES];
	int err;

	snprintf(unit, sizeof(unit), "%s%s%s.service", template, instance ? "@" : "",
		 instance ? instance : "");
	if (access(SYSTEMD_RUNS, F_OK))
		return cli_fail(c,
				"setup is complete, but systemd is not running, so %s was not "
				"started: see \"Without systemd\" in xbd(7)",
				unit);
	err = run_systemctl("enable", unit);
	if (err == -ETIMEDOUT)
		return cli_fail(c, "systemd does not respond: see \"systemctl status\"");
	if (!err)
		err = run_start(verb, unit);
	if (err == -ETIMEDOUT)
		return cli_error(
			c, -ETIMEDOUT,
			"%s has not started after %u s and keeps retrying: see \"systemctl "
			"status %s\" and \"journalctl -u %s\"",
			unit, START_LIMIT_S, unit, unit);
	if (err < 0)
		return cli_error(c, system_error(err), "cannot run systemctl: %s", strerror(-err));
	if (err)
		return cli_fail(c, "%s failed to start: see \"journalctl -u %s\"", unit, unit);
	return 0;
}

void unit_start_optional(const char *name)
{
	const char *unit = FORMAT("%s.service", name);
	char target[16] = "";

	if (readlink(FORMAT(UNITS_DIR "/%s", unit), target, sizeof(target) - 1) > 0 &&
	    !strcmp(target, "/dev/null"))
		return;
	if (run_systemctl("enable", unit) || run_systemctl("start", unit))
		cli_note("%s did not start: see \"systemctl status %s\"", unit, name);
}

void unit_stop(const char *template, const char *instance)
{
	char unit[NAME_BYTES];

	snprintf(unit, sizeof(unit), "%s@%s.service", template, instance);
	if (!access(SYSTEMD_RUNS, F_OK))
		(void)run_systemctl("stop", unit);
}

bool unit_revive_export(const char *volume)
{
	char unit[NAME_BYTES], standby[NAME_BYTES];
	char *running;

	snprintf(unit, sizeof(unit), "xbd-*export@%s.service", volume);
	snprintf(standby, sizeof(standby), "xbd-standby@%s.service", volume);
	running = unit_query((const char *[]){"systemctl", "list-units", "--no-legend",
					      "--state=active,activating", unit, standby, NULL});
	if (running) {
		free(running);
		return false;
	}
	snprintf(unit, sizeof(unit), "xbd-export@%s.service", volume);
	cli_note("volume %s is mapped but not exported: starting its export", volume);
	free(unit_query((const char *[]){
		"systemctl", "--no-block", "--job-mode=ignore-dependencies", "start",
		run_systemctl("is-enabled", standby) ? unit : standby, NULL}));
	return true;
}

void unit_disable_volume(const char *volume, const char *successor)
{
	static const char *const templates[] = {"xbd-map", "xbd-export", "xbd-standby"};
	char unit[NAME_BYTES], link[NAME_BYTES + sizeof(WANTS_DIR)];
	struct stat st;

	for (size_t i = 0; i < sizeof(templates) / sizeof(templates[0]); i++) {
		snprintf(unit, sizeof(unit), "%s@%s.service", templates[i], volume);
		snprintf(link, sizeof(link), WANTS_DIR "%s", unit);
		if (lstat(link, &st))
			continue;
		unit_stop(templates[i], volume);
		cli_note("%s %s", run_systemctl("disable", unit) ? "could not disable" : "disabled",
			 unit);
		if (!successor)
			continue;
		snprintf(unit, sizeof(unit), "%s@%s.service", templates[i], successor);
		cli_note(run_systemctl("enable", unit) ? "could not enable %s"
						       : "enabled %s, which is not started yet",
			 unit);
	}
}
