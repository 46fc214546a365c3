/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/unit.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "sys/io/file.h"

#define SYSTEMD_RUNS "/run/systemd/system" /* as sd_booted(3) says */
#define WORDS_MAX    10
#define NAME_BYTES   160
#define STATUS_BYTES 256
#define LINE_BYTES   (NAME_BYTES + STATUS_BYTES + 32)

#define TELL_EVERY_MS 2000u
#define START_LIMIT_S 120u    /* a large store that was not closed takes a minute to open */
#define RUN_LIMIT_MS  330000u /* above the units' own timeouts */

bool unit_has_systemd(void)
{
	return !access(SYSTEMD_RUNS, F_OK);
}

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

int unit_control(const char *verb, const char *unit)
{
	return unit_run((const char *[]){verb, unit, NULL});
}

char *unit_query(const char *const *words)
{
	struct program p = {.words = words, .out = PROGRAM_CAPTURE};

	if (unit_has_systemd())
		(void)program_run(&p, RUN_LIMIT_MS);
	return p.output.text;
}

static bool has_property(const char *unit, const char *name, const char *value)
{
	char *text = unit_query(
		(const char *[]){"systemctl", "show", "--value", "--property", name, unit, NULL});
	const bool is_equal = text && !strncmp(text, value, strlen(value));

	free(text);
	return is_equal;
}

bool unit_is_stopped(const char *unit)
{
	return unit_has_systemd() && !has_property(unit, "ActiveState", "activ") &&
	       (has_property(unit, "LoadState", "loaded") ||
		has_property(unit, "LoadState", "masked"));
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
static void tell_wait(struct cluster *cl, const char *unit, char said[LINE_BYTES])
{
	char status[STATUS_BYTES], line[LINE_BYTES];

	read_status(unit, status, sizeof(status));
	snprintf(line, sizeof(line), "waiting for %s to start%s%s", unit, *status ? ": " : "",
		 status);
	if (!strcmp(line, said))
		return;
	memcpy(said, line, sizeof(line));
	cluster_note(cl, "%s", line);
}

/* As unit_control, or -ETIMEDOUT: it goes on without us. */
static int run_start(struct cluster *cl, const char *verb, const char *unit)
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
		tell_wait(cl, unit, said);
	}
	return get_result(&p);
}

int unit_start(struct cluster *cl, const char *verb, const char *template, const char *instance)
{
	char unit[NAME_BYTES];
	int err;

	snprintf(unit, sizeof(unit), "%s%s%s.service", template, instance ? "@" : "",
		 instance ? instance : "");
	if (!unit_has_systemd())
		return cluster_fail(cl, -EIO,
				    "setup is complete, but systemd is not running, so %s was not "
				    "started: see \"Without systemd\" in xbd(7)",
				    unit);
	err = unit_control("enable", unit);
	if (err == -ETIMEDOUT)
		return cluster_fail(cl, -EIO, "systemd does not respond: see \"systemctl status\"");
	if (!err)
		err = run_start(cl, verb, unit);
	if (err == -ETIMEDOUT)
		return cluster_fail(
			cl, -ETIMEDOUT,
			"%s has not started after %u s and keeps retrying: see \"systemctl "
			"status %s\" and \"journalctl -u %s\"",
			unit, START_LIMIT_S, unit, unit);
	if (err < 0)
		return cluster_fail(cl, system_error(err), "cannot run systemctl: %s",
				    strerror(-err));
	if (err)
		return cluster_fail(cl, -EIO, "%s failed to start: see \"journalctl -u %s\"", unit,
				    unit);
	return 0;
}

bool unit_is_masked(const char *unit)
{
	char path[NAME_BYTES + sizeof(UNITS_DIR)], target[16] = "";

	snprintf(path, sizeof(path), UNITS_DIR "/%s", unit);
	return readlink(path, target, sizeof(target) - 1) > 0 && !strcmp(target, "/dev/null");
}

void unit_start_optional(struct cluster *cl, const char *name)
{
	char unit[NAME_BYTES];

	snprintf(unit, sizeof(unit), "%s.service", name);
	if (unit_is_masked(unit))
		return;
	if (unit_control("enable", unit) || unit_control("start", unit))
		cluster_note(cl, "%s did not start: see \"systemctl status %s\"", unit, name);
}

void unit_stop(const char *template, const char *instance)
{
	char unit[NAME_BYTES];

	snprintf(unit, sizeof(unit), "%s@%s.service", template, instance);
	if (unit_has_systemd())
		(void)unit_control("stop", unit);
}
