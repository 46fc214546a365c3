/* SPDX-License-Identifier: BSD-2-Clause */
/* The notifier's loop. It runs beside each manager, whether that one leads or not. */
#include <time.h>

#include "base/crc32c.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/commit/events.h"
#include "observe/notify/sharing.h"
#include "sys/io/clock.h"

#define TICK_MS	      1000
#define ROUND_MS      5000  /* also between surveys while a message may become due */
#define SURVEY_MS     15000 /* otherwise */
#define SURVEY_MAX_MS 40000u
#define CPU_SHARE     20u   /* surveys of a large cluster take about one part in so many of a CPU */
#define LOCAL_MS      30000 /* between surveys of this host's daemons, if they were well */

struct watch {
	struct notify_setup *setup;
	struct notifier notifier;
	struct sharing sharing;
	json_t *failed;		     /* for picture_find_local() */
	int64_t survey_ms, local_ms; /* when the next are due */
};

/* A file that has become invalid fails the survey, which is reported. */
static void reload_settings(struct watch *w)
{
	struct xbd_conf conf;

	conf_defaults(&conf);
	if (!conf_load(w->setup->config, &conf, NULL, 0)) {
		w->setup->conf.notify = conf.notify;
		memcpy(w->setup->conf.export.host, conf.export.host, sizeof(conf.export.host));
	}
	w->sharing.self.can_send = deliver_is_possible(&w->setup->conf.notify);
}

static bool are_same_problems(const json_t *a, const json_t *b)
{
	static const char *const keys[] = {"code", "name", "node", "level"};

	for (size_t i = 0; i < json_array_size(a); i++)
		for (size_t k = 0; k < sizeof(keys) / sizeof(*keys); k++)
			if (strcmp(get_text(json_array_get(a, i), keys[k]),
				   get_text(json_array_get(b, i), keys[k])))
				return false;
	return json_array_size(a) == json_array_size(b);
}

/* Causes have numbers that change all the time, and each change would be a write to etcd. */
static void check_daemons(struct watch *w)
{
	json_auto_t *problems = NULL;

	if (clock_now_ms() < w->local_ms)
		return;
	problems = picture_find_local(w->setup, &w->failed);
	w->local_ms =
		clock_now_ms() +
		(json_array_size(problems) || json_object_size(w->failed) ? ROUND_MS : LOCAL_MS);
	if (are_same_problems(problems, w->sharing.problems))
		return;
	json_decref(w->sharing.problems);
	w->sharing.problems = json_incref(problems);
}

static void record_health(struct watch *w, const struct picture *p)
{
	const char *health = health_words[p->view.health];
	char text[EVENT_TEXT_MAX], state[32];
	json_t *event =
		event_make(&w->setup->conf, "health", message_summarize(p, text, sizeof(text)));

	snprintf(state, sizeof(state), "%s %x", health,
		 crc32c(0, &p->view.major, sizeof(p->view.major)));
	json_object_update_new(event, json_pack("{s:s, s:s}", "health", health, "state",
						p->view.health ? state : health));
	sharing_add_event(&w->sharing, event);
}

/* After a failure another host gets its turn. */
static void send_message(struct watch *w, const struct picture *p, enum notify_reason reason)
{
	struct notifier *n = &w->notifier;
	const bool can_send = w->sharing.self.can_send;
	const struct notify_record next = notify_next_record(n, reason, can_send, time(NULL));
	json_auto_t *message = message_make(&w->setup->conf, p, reason, n->told.sent, next.flaps);
	char why[CLUSTER_WHY_MAX], text[CLUSTER_WHY_MAX + 64];
	int err = can_send ? deliver(w->setup, message, why) : 0;

	if (err) {
		snprintf(text, sizeof(text), "the operator was not notified: %s", why);
		w->setup->warn(text);
		notify_note_failure(n, clock_now_ms());
		w->sharing.self.since_s = time(NULL);
	} else {
		snprintf(text, sizeof(text), "notified the operator: %s, %s",
			 notify_reason_words[reason], get_text(message, "summary"));
		notify_note_delivery(n, &next);
	}
	sharing_announce(&w->sharing);
	if (can_send)
		sharing_add_event(&w->sharing, event_make(&w->setup->conf, "message", text));
}

/* The sender and the record may have changed during the survey. */
static void check_cluster(struct watch *w)
{
	struct notifier *n = &w->notifier;
	struct sharing *s = &w->sharing;
	AUTO(picture) p = {0};
	enum notify_reason reason;
	int64_t now_ms;

	picture_take(&p, w->setup);
	if (process_is_stopping())
		return;
	sharing_sync(s);
	now_ms = clock_now_ms();
	reason = notify_observe(n, &p.view, s->self.can_send, now_ms, time(NULL));
	if (sharing_is_sender(s) && n->since.same_core_ms < now_ms)
		record_health(w, &p);
	if (sharing_is_sender(s) && reason)
		send_message(w, &p, reason);
	w->survey_ms = now_ms + (int64_t)clamp_u64((uint64_t)p.cpu_ms * CPU_SHARE,
						   notify_is_unsettled(n) ? ROUND_MS : SURVEY_MS,
						   SURVEY_MAX_MS);
}

/* Without the metadata all hosts survey, as it takes a while to find out that the sender is gone.
 */
static void run_round(struct watch *w)
{
	reload_settings(w);
	check_daemons(w);
	sharing_sync(&w->sharing);
	if (w->sharing.self.has_metadata && !sharing_is_sender(&w->sharing))
		notify_forget(&w->notifier);
	else if (clock_now_ms() >= w->survey_ms)
		check_cluster(w);
}

void notify_watch(struct notify_setup *s)
{
	struct watch w = {.setup = s, .survey_ms = clock_now_ms() + ROUND_MS};

	sharing_open(&w.sharing, &s->conf, &w.notifier.told);
	s->tick = sharing_tick;
	s->ctx = &w.sharing;
	while (!process_is_stopping()) {
		int64_t next_ms;

		run_round(&w);
		next_ms = clock_now_ms() + ROUND_MS;
		while (!process_is_stopping() && clock_now_ms() < next_ms) {
			clock_sleep_ms(TICK_MS);
			sharing_tick(&w.sharing);
		}
	}
	sharing_close(&w.sharing);
	json_decref(w.failed);
	s->ctx = NULL;
}
