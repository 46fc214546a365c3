/* SPDX-License-Identifier: BSD-2-Clause */
/* A pin of a command's own service: it has its volume opened, and follows it to its end. */
#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"
#include "serve/service/private.h"

#define LINGER_NS (2 * NS_S)

int service_check_pin(const char *name, const struct pin *pin, char why[WORKER_WHY_MAX])
{
	if (pin->takes_over && (pin->stands_by || pin->waits))
		return text_why(why, WORKER_WHY_MAX, -EINVAL, "give --%s or --take-over, not both",
				pin->stands_by ? "standby" : "wait");
	if (strchr(name, '@') && (pin->stands_by || pin->takes_over))
		return text_why(why, WORKER_WHY_MAX, -EINVAL,
				"--%s does not apply to a snapshot, which has no owner",
				pin->stands_by ? "standby" : "take-over");
	return 0;
}

void own_pin_free(struct offer *o)
{
	if (!o->pin)
		return;
	waiting_report(&o->waiting, false, NULL);
	free(o->pin);
	o->pin = NULL;
	o->is_listed = false;
	loop_task_wake(&o->service->task);
}

int own_pin_add(struct service *s, const char *name, const struct pin *pin,
		char why[WORKER_WHY_MAX])
{
	struct offer *o = offer_get(s, name);

	if (!o)
		return worker_check_name(name, why)
			       ?: text_why(why, WORKER_WHY_MAX, -ENOMEM, "out of memory");
	if (o->pin && !o->pin->has_failed)
		return text_why(why, WORKER_WHY_MAX, -XBD_EEXISTS, "worker %s %s volume %s",
				s->own->worker->name,
				o->is_listed ? "already has" : "is still stopping", name);
	own_pin_free(o);
	o->pin = calloc(1, sizeof(*o->pin));
	if (!o->pin)
		return text_why(why, WORKER_WHY_MAX, -ENOMEM, "out of memory");
	o->pin->terms = *pin;
	o->is_listed = true;
	offer_request_opening(o, (struct cargo){0});
	return 0;
}

const struct pin *own_pin_find(void *service, const char *name)
{
	const struct offer *o = offer_find(service, name);

	return o && o->is_listed ? &o->pin->terms : NULL;
}

/* The process goes on, so no service manager shows the failure. */
static void keep_failure(struct offer *o, const char *why)
{
	struct own_service *own = o->service->own;
	char text[CLUSTER_WHY_MAX + XBD_NAME_MAX + 96];

	o->pin->has_failed = true;
	snprintf(o->pin->why, sizeof(o->pin->why), "%s", why);
	snprintf(text, sizeof(text),
		 "it has failed in worker %s, and waits for \"xbd worker add\" or \"remove\": %s",
		 own->worker->name, o->pin->why);
	if (o->is_listed)
		waiting_report(&o->waiting, false, text);
	else
		own->linger_until = service_now(o->service) + LINGER_NS;
	o->is_listed = false;
}

void own_pin_note_end(void *service, const char *name, int err, const char *why)
{
	struct offer *o = offer_find(service, name);
	struct own_service *own = o->service->own;
	bool has_failed = err && err != -EIDRM && err != -EMEDIUMTYPE;
	struct offer_pin *p = o->pin;

	XBD_ASSERT(p && !p->has_failed);
	if (!own->cfg->is_for_many || (has_failed && (p->is_ready || !p->is_optional)))
		own->result = err;
	if (o->service->daemon->stopping)
		return;
	loop_task_wake(&o->service->task);
	sockets_close(o, false);
	p->is_ready = false;
	/* It waits for a promotion. A single export exits, and its unit restarts it for that. */
	if (err == -EMEDIUMTYPE && own->cfg->is_for_many && p->terms.waits && o->is_listed) {
		offer_request_opening(o, (struct cargo){0});
		return;
	}
	if (has_failed && own->cfg->is_for_many)
		keep_failure(o, why);
	else
		own_pin_free(o);
}

void own_pin_note_state(void *service, const char *name, const struct worker_state *state)
{
	struct offer *o = offer_find(service, name);
	struct offer_pin *p = o->pin;

	if (!p->is_ready && state->is_ready)
		log_print_ready(state->uri);
	else if (!p->is_ready && *state->uri && *state->why && strcmp(state->why, p->why))
		log_info("%s", state->why);
	p->is_ready |= state->is_ready;
	p->is_replaced = state->is_replaced;
	snprintf(p->why, sizeof(p->why), "%s", state->why);
	loop_task_wake(&o->service->task);
}

int own_pin_remove(struct service *s, const char *name, char why[WORKER_WHY_MAX])
{
	struct offer *o = offer_find(s, name);
	struct worker_volume *v = worker_find(s->own->worker, name);

	if (!o || !o->pin)
		return text_why(why, WORKER_WHY_MAX, -XBD_ENOTFOUND, "worker %s has no volume %s",
				s->own->worker->name, name);
	if (v && v->export && export_needs_process(v->export))
		return text_why(why, WORKER_WHY_MAX, -EBUSY,
				"volume %s is mapped through ublk: run \"xbd unmap %s\" first",
				name, name);
	o->is_listed = false;
	if (o->pin->has_failed)
		s->own->linger_until = 0;
	if (v)
		worker_volume_stop(v);
	else
		own_pin_free(o);
	loop_task_wake(&s->task);
	return 0;
}

int own_pin_listen(void *service, const char *name, char why[UNIX_WHY])
{
	struct offer *o = offer_find(service, name);

	loop_task_wake(&o->service->task);
	return o->listens ? 0 : sockets_listen(o, why);
}
