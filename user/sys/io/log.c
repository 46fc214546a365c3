/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/log.h"

#include <poll.h>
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
	[LOG_WORKER] = {"xbd-worker", "XBD_WORKER"},
	[LOG_SERVICE] = {"xbd-service", "XBD_SERVICE"},
};

static struct {
	enum log_speaker who;
	char name[96];
	bool to_journal;
	const struct log_subject *about;
	bool quiet;
	struct log_source own, *selected;
} lg;

void log_open(enum log_speaker who, const char *name, bool quiet)
{
	lg.who = who;
	snprintf(lg.name, sizeof(lg.name), "%s", name);
	lg.quiet = quiet;
	lg.to_journal = journal_has_stderr();
}

struct log_source *log_select(struct log_source *s)
{
	struct log_source *before = lg.selected;

	lg.selected = s;
	return before;
}

static const char *program_name(void)
{
	return speakers[lg.selected ? LOG_EXPORT : lg.who].program;
}

void log_about(const struct log_subject *s)
{
	lg.about = s;
}

static bool put_in_journal(int priority, const char *text)
{
	struct journal_entry e = {.len = 0};
	char message[1200];

	if (!lg.to_journal)
		return false;
	journal_add_number(&e, "PRIORITY", (unsigned)priority);
	journal_add(&e, "SYSLOG_IDENTIFIER", program_name());
	if (lg.selected)
		journal_add(&e, speakers[LOG_EXPORT].field, lg.selected->name);
	if (!lg.selected || lg.who != LOG_EXPORT)
		journal_add(&e, speakers[lg.who].field, lg.name);
	if (lg.about) {
		journal_add(&e, "XBD_EVENT", lg.about->event);
		if (lg.who != LOG_NODE)
			journal_add(&e, "XBD_NODE", lg.about->node);
		if (lg.about->shard)
			journal_add_number(&e, "XBD_SHARD", lg.about->shard);
	}
	/* The unit's name tells journalctl's reader nothing about the volume. */
	if (lg.selected && lg.who == LOG_WORKER) {
		snprintf(message, sizeof(message), "%s: %s", lg.selected->name, text);
		text = message;
	}
	journal_add(&e, "MESSAGE", text);
	return journal_send(&e);
}

/* One write per line: lines of several processes on one terminal or file stay whole. */
static void write_line(int priority, const char *fmt, va_list ap)
{
	char line[1024];
	size_t len = (size_t)snprintf(line, sizeof(line), "%s[%s]: ", program_name(),
				      lg.selected ? lg.selected->name : lg.name);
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
static struct log_kind *find_kind(struct log_source *s, int priority)
{
	struct log_kind kind = {.priority = priority};

	if (lg.about && lg.about->event)
		snprintf(kind.event, sizeof(kind.event), "%s", lg.about->event);
	for (unsigned i = 0; i < s->nkinds; i++)
		if (s->kinds[i].priority == priority && !strcmp(s->kinds[i].event, kind.event))
			return &s->kinds[i];
	if (s->nkinds < LOG_KINDS_MAX)
		s->kinds[s->nkinds++] = kind;
	return &s->kinds[s->nkinds - 1];
}

static bool may_log(int priority)
{
	uint64_t ms = clock_read_ns(CLOCK_BOOTTIME) / NS_MS;
	struct log_source *s = lg.selected ?: &lg.own;
	struct log_kind *kind;

	if (ms - s->period_ms >= LOG_PERIOD_MS) {
		if (s->left_out)
			put_now("%u log line%s suppressed", s->left_out, PLURAL(s->left_out));
		s->period_ms = ms;
		s->nkinds = s->left_out = 0;
	}
	kind = find_kind(s, priority);
	if (kind->lines < LOG_BURST) {
		kind->lines++;
		return true;
	}
	s->left_out++;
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

	if (lg.selected) {
		va_start(ap, fmt);
		vsnprintf(lg.selected->last_warning, sizeof(lg.selected->last_warning), fmt, ap);
		va_end(ap);
	}
	if (!may_log(PRIORITY_WARNING))
		return;
	va_start(ap, fmt);
	write_line(PRIORITY_WARNING, fmt, ap);
	va_end(ap);
}

static void print_ready(const char *text)
{
	printf("ready %s\n", text);
	fflush(stdout);
}

void log_print_ready(const char *text)
{
	if (poll(&(struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT}, 1, 0))
		print_ready(text);
	else
		log_warn("ready %s (standard output is full)", text);
}

void log_ready(const char *text)
{
	print_ready(text);
	service_tell("READY=1");
}

int log_failed(int err, const char *what, const char *why)
{
	log_warn("%s: %s", what, why && *why ? why : xbd_strerror(err));
	return err;
}
