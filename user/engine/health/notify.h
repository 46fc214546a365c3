/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Decides which host notifies the operator, and when. Pure; observe/notify/ does the I/O.
 *
 * One host at a time is the sender. It compares each survey with the record of the last message,
 * which all hosts share, so a restart or a new sender repeats nothing. The record changes only
 * after the delivery: a host that dies in between causes one more message, not one less.
 */
#ifndef XBD_HEALTH_NOTIFY_H
#define XBD_HEALTH_NOTIFY_H

#include "engine/health/finding.h"

#define NOTIFY_SETTLE_MS  30000	 /* a problem is sent once it has not changed for so long ... */
#define NOTIFY_LATEST_MS  75000	 /* ... or has lasted so long: more than node.reopen_s */
#define NOTIFY_HEALTHY_MS 20000	 /* tripled each time that the same problem has returned */
#define NOTIFY_MINOR_MS	  600000 /* for changes that need no action at once */
#define NOTIFY_REMIND_S	  86400
#define NOTIFY_SILENT_MS  25000 /* without the metadata: a host that sends nothing is gone */

/* A Bloom filter of names, so that a record fits a datagram. */
struct notify_set {
	uint8_t bits[128];
};

void notify_set_add(struct notify_set *s, const char *kind, const char *name);

/* What a survey has found. */
struct notify_view {
	enum health health;
	bool is_blind;		 /* the metadata is unavailable */
	bool needs_action;	 /* not all findings pass by themselves */
	bool is_undecided;	 /* a disk is being retried */
	struct notify_set major; /* nodes and hosts that have failed */
	struct notify_set minor; /* all other problems */
};

/* status: the output of "xbd status --json". findings: those that count, as in its "warnings". */
struct notify_view notify_view_make(const json_t *status, const json_t *findings);
/* Is it about a failed node or host, rather than a consequence of that? */
bool notify_is_cause(const json_t *status, const json_t *finding);

/* The last message. Zero = none, which stands for a healthy cluster. */
struct notify_record {
	uint64_t number;
	int64_t at_s; /* since 1970 */
	enum health health;
	enum health sent; /* of the last one that a command has taken; a host may have none */
	bool is_blind;
	unsigned flaps; /* how often a recent problem has returned */
	struct notify_set major, minor, recent;
};

json_t *notify_record_json(const struct notify_record *r);
/* Replaces *r if `other` is a valid and later record. */
bool notify_record_merge(struct notify_record *r, const json_t *other);

struct notify_host {
	const char *id;
	int64_t since_s; /* the longest candidate is preferred, so the sender seldom changes */
	bool can_send, has_metadata;
};

bool notify_outranks(const struct notify_host *a, const struct notify_host *b);

#define NOTIFY_REASONS(X)                                                                          \
	X(NONE, "none")                                                                            \
	X(PROBLEM, "problem")                                                                      \
	X(CHANGE, "change")                                                                        \
	X(REMINDER, "reminder")                                                                    \
	X(RECOVERY, "recovery")                                                                    \
	X(TEST, "test")

enum notify_reason {
#define X(name, word) NOTIFY_##name,
	NOTIFY_REASONS(X)
#undef X
};

extern const char *const notify_reason_words[];

/* Starts zeroed. Times in ms are monotonic, and above 0. */
struct notifier {
	struct notify_record told;
	struct notify_view view;
	struct notify_timers {
		uint64_t number; /* of the record that they refer to */
		int64_t first_ms, same_ms,
			same_core_ms; /* since when the view is known; the same */
		int64_t urgent_ms, last_urgent_ms, differs_ms; /* 0 = it is not */
	} since;
	int64_t retry_ms;
	uint64_t backoff_ms;
};

/* Takes a survey. Returns the message that is due, if this host is the sender. */
enum notify_reason notify_observe(struct notifier *n, const struct notify_view *v, bool can_send,
				  int64_t now_ms, int64_t now_s);
/* The host stops its surveys. */
void notify_forget(struct notifier *n);
/* May a message become due within a minute or two? Surveys are more frequent then. */
bool notify_is_unsettled(const struct notifier *n);
/* The record after the message that is due. */
struct notify_record notify_next_record(const struct notifier *n, enum notify_reason reason,
					bool is_sent, int64_t now_s);
void notify_note_delivery(struct notifier *n, const struct notify_record *next);
void notify_note_failure(struct notifier *n, int64_t now_ms);

#endif
