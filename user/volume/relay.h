/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Requests of commands on other hosts (control/meta/relay.h) pass from the thread that watches the
 * records to the loop, and their answers back.
 */
#ifndef XBD_VOLUME_RELAY_H
#define XBD_VOLUME_RELAY_H

#include <pthread.h>

#include "control/meta/relay.h"

struct relay {
	pthread_mutex_t lock;
	pthread_cond_t done;
	json_t *request; /* that the loop has not taken yet */
	json_t *answer;
	bool ended;

	/* The thread's. */
	bool has_looked;
	json_int_t seen; /* id of the last request */
	int64_t seen_ms; /* when it came */
};

/* Returns a new reference. NULL = no answer: this process does not have the volume. */
typedef json_t *relay_fn(void *ctx, const json_t *request);

void relay_init(struct relay *r);
void relay_free(struct relay *r);
/* In the thread: if a request waits, wake the loop by this eventfd and pass its answer on. */
int relay_serve(struct relay *r, struct meta *m, const char *volume, int wake_fd);
/* In the loop, when it was woken. */
void relay_answer(struct relay *r, relay_fn *fn, void *ctx);
/* The loop answers no more. */
void relay_end(struct relay *r);

#endif
