/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/log.h"

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/plural.h"
#include "sys/io/clock.h"
#include "sys/io/service.h"

#define PRIORITY_WARNING 4 /* as syslog(3) has them */
#define PRIORITY_INFO	 6

static const struct {
	const char *program, *field;
} speakers[] = {
	[LOG_NODE] = {"xbdd", "XBD_NODE"},
	[LOG_EXPORT] = {"xbd-export", "XBD_VOLUME"},
	[LOG_MANAGER] = {"xbd-manager", "XBD_MANAGER"},
	[LOG_AGENT] = {"xbd-agent", "XBD_AGENT"},
	[LOG_HOST] = {"xbd-host", "XBD_HOST"},
};

#define KINDS_MAX 64u

/* Lines of one event and priority in the running period. */
struct kind {
	char event[32];
	int priority;
	unsigned lines;
};

static struct {
	enum log_speaker who;
	char name[96];
	bool to_journal;
	const struct log_subject *about;
	bool quiet;
	uint64_t period_ms; /* when the running period began */
	struct kind kinds[KINDS_MAX];
	unsigned nkinds, left_out;
} lg;

void log_open(enum log_speaker who, const char *name, bool quiet)
{
	lg.who = who;
	snprintf(lg.name, sizeof(lg.name), "%s", name);
	lg.quiet = quiet;
	lg.to_journal = journal_has_stderr();
}

void log_about(const struct log_subject *s)
{
	lg.about = s;
}

static bool put_in_journal(int priority, const char *text)
{
	struct journal_entry e = {.len = 0};

	if (!lg.to_journal)
		return false;
	journal_add_number(&e, "PRIORITY", (unsigned)priority);
	journal_add(&e, "SYSLOG_IDENTIFIER", speakers[lg.who].program);
	journal_add(&e, speakers[lg.who].field, lg.name);
	if (lg.about) {
		journal_add(&e, "XBD_EVENT", lg.about->event);
		if (lg.who != LOG_NODE)
			journal_add(&e, "XBD_NODE", lg.about->node);
		if (lg.about->shard)
			journal_add_number(&e, "XBD_SHARD", lg.about->shard);
	}
	journal_add(&e, "MESSAGE", text);
	return journal_send(&e);
}

/* One write per line: lines of several processes on one terminal or file stay whole. */
static void write_line(int priority, const char *fmt, va_list ap)
{
	char line[1024];
	size_t len =
		(size_t)snprintf(line, sizeof(line), "%s[%s]: ", speakers[lg.who].program, lg.name);
	int n = vsnprintf(line + len, sizeof(line) - len - 1, fmt, ap);

	if (n < 0 || put_in_journal(priority, text_sanitize_lines(line + len)))
		return;
	len += (size_t)n < sizeof(line) - len - 1 ? (size_t)n : sizeof(line) - len - 2;
	line[len++] = '\n';
	if (write(STDERR_FILENO, line, len) < 0)
		return; /* nobody to tell */
}

__attribute__((format(printf, 1, 2))) static void put_now(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	write_line(PRIORITY_WARNING, fmt, ap);
	va_end(ap);
}

/* Kinds that find no place share the last one. */
static struct kind *find_kind(int priority)
{
	struct kind kind = {.priority = priority};

	if (lg.about && lg.about->event)
		snprintf(kind.event, sizeof(kind.event), "%s", lg.about->event);
	for (unsigned i = 0; i < lg.nkinds; i++)
		if (lg.kinds[i].priority == priority && !strcmp(lg.kinds[i].event, kind.event))
			return &lg.kinds[i];
	if (lg.nkinds < KINDS_MAX)
		lg.kinds[lg.nkinds++] = kind;
	return &lg.kinds[lg.nkinds - 1];
}

static bool may_log(int priority)
{
	uint64_t ms = clock_read_ns(CLOCK_BOOTTIME) / NS_MS;
	struct kind *kind;

	if (ms - lg.period_ms >= LOG_PERIOD_MS) {
		if (lg.left_out)
			put_now("%u log line%s suppressed", lg.left_out, PLURAL(lg.left_out));
		lg.period_ms = ms;
		lg.nkinds = lg.left_out = 0;
	}
	kind = find_kind(priority);
	if (kind->lines < LOG_BURST) {
		kind->lines++;
		return true;
	}
	lg.left_out++;
	return false;
}

void log_info(const char *fmt, ...)
{
	va_list ap;

	if (lg.quiet || !may_log(PRIORITY_INFO))
		return;
	va_start(ap, fmt);
	write_line(PRIORITY_INFO, fmt, ap);
	va_end(ap);
}

void log_warn(const char *fmt, ...)
{
	va_list ap;

	if (!may_log(PRIORITY_WARNING))
		return;
	va_start(ap, fmt);
	write_line(PRIORITY_WARNING, fmt, ap);
	va_end(ap);
}

void log_ready(const char *text)
{
	printf("ready %s\n", text);
	fflush(stdout);
	service_tell("READY=1");
}

int log_failed(int err, const char *what, const char *why)
{
	log_warn("%s: %s", what, why && *why ? why : xbd_strerror(err));
	return err;
}
