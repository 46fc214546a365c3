/* SPDX-License-Identifier: BSD-2-Clause */
/* A message as JSON, and as mail. */
#include <time.h>

#include "base/json_text.h"
#include "control/commit/events.h"
#include "observe/notify/notify.h"

#define SUBJECT_MAX	  200
#define MAIL_LINE_MAX	  900 /* SMTP allows 998 */
#define MAIL_FINDINGS	  30u
#define MAIL_CONSEQUENCES 10u /* of one host, so that they hide no other problem */

#define CLEAN(text, size) event_clean_text(text, (char[size]){0}, size)

const char *message_summarize(const struct picture *p, char *text, size_t size)
{
	const json_t *first = json_array_get(p->findings, 0);
	const char *health = health_words[p->view.health];
	char line[FINDING_TEXT_MAX];

	if (first)
		snprintf(line, sizeof(line), "%s: %s %s: %s", health, get_text(first, "kind"),
			 get_text(first, "name"), get_text(first, "cause"));
	else
		snprintf(line, sizeof(line), "%s: %s", health, health_meanings[p->view.health]);
	return event_clean_text(line, text, size);
}

json_t *message_make(const struct xbd_conf *conf, const struct picture *p,
		     enum notify_reason reason, enum health previous, bool is_flapping)
{
	char host[XBD_NAME_MAX + 1], summary[EVENT_TEXT_MAX];

	return json_pack("{s:s, s:I, s:s, s:s, s:s, s:b, s:s, s:O}", "reason",
			 notify_reason_words[reason], "time", (json_int_t)time(NULL), "host",
			 event_name_host(conf, host), "health", health_words[p->view.health],
			 "previous_health", health_words[previous], "flapping", is_flapping,
			 "summary", message_summarize(p, summary, sizeof(summary)), "findings",
			 p->findings);
}

static void print_finding(FILE *f, const json_t *o)
{
	char subject[SUBJECT_MAX];

	snprintf(subject, sizeof(subject), "%s: %s %s [%s]", get_text(o, "level"),
		 get_text(o, "kind"), get_text(o, "name"), get_text(o, "code"));
	if (*get_text(o, "caused_by_host")) { /* it follows the finding about that host */
		fprintf(f, "  - %s\n    %s\n", CLEAN(subject, SUBJECT_MAX),
			CLEAN(get_text(o, "cause"), MAIL_LINE_MAX));
		return;
	}
	fprintf(f, "\n%s\n  %s\n", CLEAN(subject, SUBJECT_MAX),
		CLEAN(get_text(o, "cause"), MAIL_LINE_MAX));
	if (*get_text(o, "remedy"))
		fprintf(f, "  Remedy: %s\n", CLEAN(get_text(o, "remedy"), MAIL_LINE_MAX));
}

/* All texts are cleaned, so none can add a header or end the mail. */
void message_print_mail(FILE *f, const json_t *message, const char *to)
{
	const enum health health = health_parse(get_text(message, "health"));
	const json_t *findings = json_object_get(message, "findings");
	const char *reason = get_text(message, "reason");
	const bool is_test = !strcmp(reason, notify_reason_words[NOTIFY_TEST]);
	const bool is_reminder = !strcmp(reason, notify_reason_words[NOTIFY_REMINDER]);
	const size_t n = json_array_size(findings);
	size_t shown = 0, consequences = 0;

	fprintf(f, "To: %s\nSubject: [xbd] %s%s%s\nAuto-Submitted: auto-generated\n\n",
		CLEAN(to, MAIL_LINE_MAX), is_test ? "test: " : "", is_reminder ? "still " : "",
		CLEAN(get_text(message, "summary"), SUBJECT_MAX));
	if (is_test)
		fputs("This is a test message.\n", f);
	fprintf(f, "The xbd cluster of %s is %s: %s.\n",
		CLEAN(get_text(message, "host"), SUBJECT_MAX), health_words[health],
		health_meanings[health]);
	if (health && json_is_true(json_object_get(message, "flapping")))
		fputs("This problem has returned, so its end is reported with a delay.\n", f);
	for (size_t i = 0; i < n && shown < MAIL_FINDINGS; i++) {
		const json_t *o = json_array_get(findings, i);

		consequences = *get_text(o, "caused_by_host") ? consequences + 1 : 0;
		if (consequences > MAIL_CONSEQUENCES)
			continue;
		print_finding(f, o);
		shown++;
	}
	if (n > shown)
		fprintf(f, "\n... and %zu more.\n", n - shown);
	fputs("\n\"xbd status\" shows the current state, and \"xbd events\" the history.\n", f);
}
