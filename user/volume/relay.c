/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/relay.h"

#include <sys/eventfd.h>

#include "base/error.h"
#include "sys/io/clock.h"

#define WAIT_S 5 /* for the loop: a program that uses the library may turn it seldom */

void relay_init(struct relay *r)
{
	*r = (struct relay){0};
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->done, NULL);
}

void relay_free(struct relay *r)
{
	pthread_mutex_destroy(&r->lock);
	pthread_cond_destroy(&r->done);
}

static json_t *ask_loop(struct relay *r, json_t *request, int wake_fd)
{
	struct timespec until = timespec_from_ns(clock_read_ns(CLOCK_REALTIME) + WAIT_S * NS_S);
	json_t *answer;

	pthread_mutex_lock(&r->lock);
	r->request = request;
	(void)eventfd_write(wake_fd, 1);
	while (r->request && !r->ended && !pthread_cond_timedwait(&r->done, &r->lock, &until))
		;
	answer = r->answer;
	r->request = r->answer = NULL;
	pthread_mutex_unlock(&r->lock);
	return answer;
}

/* A request that is there at the first look is not done: its command may have died long ago. */
int relay_serve(struct relay *r, struct meta *m, const char *volume, int wake_fd)
{
	struct meta_relayed q;
	json_t *answer = NULL;
	int err = meta_relay_read(m, volume, &q);

	if (err)
		return err;
	if (q.request && r->has_looked && q.id != r->seen)
		answer = ask_loop(r, q.request, wake_fd);
	r->has_looked = true;
	r->seen_ms = q.id && q.id != r->seen ? clock_now_ms() : r->seen_ms;
	r->seen = q.id;
	if (answer)
		err = meta_relay_answer(m, volume, &q, answer);
	json_decref(answer);
	json_decref(q.request);
	return err == -XBD_ESTALE ? 0 : err;
}

void relay_answer(struct relay *r, relay_fn *fn, void *ctx)
{
	pthread_mutex_lock(&r->lock);
	if (r->request) {
		r->answer = fn(ctx, r->request);
		r->request = NULL;
		pthread_cond_signal(&r->done);
	}
	pthread_mutex_unlock(&r->lock);
}

void relay_end(struct relay *r)
{
	pthread_mutex_lock(&r->lock);
	r->ended = true;
	pthread_cond_signal(&r->done);
	pthread_mutex_unlock(&r->lock);
}
