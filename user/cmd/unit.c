/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define SYSTEMD_RUNS "/run/systemd/system" /* as sd_booted(3) says */
#define UNITS_DIR    "/etc/systemd/system"
#define WANTS_DIR    UNITS_DIR "/multi-user.target.wants/"
#define WORDS_MAX    10
#define NAME_BYTES   160
#define STATUS_BYTES 256
#define LINE_BYTES   (NAME_BYTES + STATUS_BYTES + 32)

#define LOOK_MS	      50u
#define TELL_EVERY_MS 2000u
#define START_LIMIT_S 120u /* a large store that was not closed takes a minute to open */

/* out: what its standard output becomes, or -1 = ours. 0 or negative errno. */
static int spawn_systemctl(pid_t *pid, int out, const char *const *words)
{
	posix_spawn_file_actions_t files;
	int err;

	fflush(NULL);
	posix_spawn_file_actions_init(&files);
	if (out >= 0)
		posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
	err = posix_spawnp(pid, words[0], &files, NULL, (char *const *)words, environ);
	posix_spawn_file_actions_destroy(&files);
	return -err;
}

/* 1 = it has not ended yet; else as run_systemctl. flags: of waitpid */
static int wait_systemctl(pid_t pid, int flags, int *result)
{
	int status = 0;
	pid_t ended;

	do
		ended = waitpid(pid, &status, flags);
	while (ended < 0 && errno == EINTR);
	if (!ended)
		return 1;
	*result = ended < 0 ? -errno : WIFEXITED(status) ? WEXITSTATUS(status) : -EINTR;
	return 0;
}

int unit_run(const char *const *words)
{
	const char *all[WORDS_MAX + 1] = {"systemctl", "--quiet"};
	pid_t pid;
	int err;

	for (size_t n = 2; *words; n++) {
		XBD_ASSERT(n < WORDS_MAX);
		all[n] = *words++;
	}
	err = spawn_systemctl(&pid, -1, all);
	if (!err)
		wait_systemctl(pid, 0, &err);
	return err;
}

static int run_systemctl(const char *verb, const char *unit)
{
	return unit_run((const char *[]){verb, unit, NULL});
}

char *unit_query(const char *const *words)
{
	char *text = NULL;
	size_t room = 0;
	int fd[2], err;
	FILE *output;
	pid_t pid;

	if (access(SYSTEMD_RUNS, F_OK) || pipe2(fd, O_CLOEXEC))
		return NULL;
	err = spawn_systemctl(&pid, fd[1], words);
	close(fd[1]);
	output = fdopen(fd[0], "r");
	if (output && getdelim(&text, &room, 0, output) < 0) {
		free(text);
		text = NULL;
	}
	(void)(output ? fclose(output) : close(fd[0]));
	if (!err)
		wait_systemctl(pid, 0, &err);
	return text;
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
	pid_t pid;
	int err = spawn_systemctl(&pid, -1, words);

	if (err)
		return err;
	for (unsigned ms = 0; wait_systemctl(pid, WNOHANG, &err); ms += LOOK_MS) {
		if (ms >= START_LIMIT_S * 1000) {
			kill(pid, SIGTERM);
			wait_systemctl(pid, 0, &err);
			return -ETIMEDOUT;
		}
		if (ms && ms % TELL_EVERY_MS == 0)
			tell_wait(unit, said);
		clock_sleep_ms(LOOK_MS);
	}
	return err;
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
