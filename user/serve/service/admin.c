/* SPDX-License-Identifier: BSD-2-Clause */
/* The control socket of the supervisor: see control/query/service.h. */
#include <errno.h>
#include <string.h>

#include "control/admin/json.h"
#include "control/query/clients.h"
#include "control/query/service.h"
#include "serve/service/private.h"
#include "sys/io/clock.h"
#include "sys/io/patience.h"

#define WAIT_MS	 3000u /* below the timeout of a request */
#define LEAVE_MS 200u  /* until a worker has noticed that a client has left */

static json_t *handle_status(void *ctx, const json_t *req)
{
	const struct service *s = ctx;
	json_t *reply = admin_json_head(SERVICE_KIND, SERVICE_NAME,
					(service_now(s) - s->daemon->start_ns) / NS_MS);
	json_t *open = json_array(), *yielded = json_array();
	unsigned offered = 0;

	FOR_OFFERS (o, s) {
		offered += o->listens;
		if (o->is_listed && !o->listens && o->listen_at)
			json_array_append_new(yielded, json_string(o->label));
		if (offer_worker(o))
			json_array_append_new(open, json_string(o->label));
	}
	json_object_update_new(reply, json_pack("{s:i, s:o, s:o}", "offered", (int)offered,
						"not_offered", yielded, "open", open));
	return reply;
}

static bool may_wait(const json_t *req)
{
	return (uint64_t)clock_now_ms() < parcel_number(req, "since_ms") + WAIT_MS;
}

/* Of the volume that the request names, also for a snapshot. NULL: *is_final may be false. */
static struct offer *find_volume(struct service *s, const json_t *req, bool *is_final)
{
	const char *text = get_text(req, "volume");
	char name[NBD_GREETER_NAME_BYTES];
	struct offer *o;

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(text, "@"), text);
	o = offer_find(s, name);
	*is_final = !may_wait(req) || (o && o->is_listed && (o->foreign_ns || o->has_warned)) ||
		    (json_is_false(json_object_get(s->offered, name)) &&
		     s->offered_ms > parcel_number(req, "since_ms"));
	if (!json_is_true(json_object_get(s->offered, name)) && !*is_final)
		catalog_wake(s->catalog);
	return o && o->listens ? o : NULL;
}

static json_t *handle_find(void *ctx, const json_t *req)
{
	bool is_final;
	const struct offer *o = find_volume(ctx, req, &is_final);

	if (!o && !is_final)
		return admin_later;
	return json_pack("{s:b, s:b}", "offered", o != NULL, "published", portal_serves(ctx, o));
}

static json_t *handle_open(void *ctx, const json_t *req)
{
	bool is_final;
	struct offer *o = find_volume(ctx, req, &is_final);

	if (!o && !is_final)
		return admin_later;
	o = o ? offer_get(ctx, get_text(req, "volume")) : NULL;
	if (o && !o->listens && !offer_is_in_use(o) && offer_is_foreign(o))
		o = NULL;
	if (o && *o->sole_user && parcel_flag(req, "is_for_client"))
		return json_pack("{s:o, s:i}", "refusal",
				 json_sprintf(CLIENTS_UNSHARED, o->label, o->sole_user), "errno",
				 EBUSY);
	if (o && json_object_get(req, "first_ms") &&
	    parcel_number(o->refusal, "ms") > parcel_number(req, "first_ms"))
		return json_copy(o->refusal);
	if (o && list_is_empty(&o->parcels))
		offer_request_opening(o,
				      (struct cargo){.takes_over = parcel_flag(req, "takes_over")});
	return json_pack("{s:b}", "offered", o != NULL);
}

/* With another file of settings, or after a refusal, the command runs a service of its own. */
static json_t *handle_pin(void *ctx, const json_t *req)
{
	struct service *s = ctx;
	bool is_final;
	struct offer *o = find_volume(s, req, &is_final);

	if (strcmp(get_text(req, "config"), s->conf.etcd.source))
		return json_object();
	if (!o && !is_final)
		return admin_later;
	if (!o || parcel_number(o->refusal, "ms") > parcel_number(req, "first_ms"))
		return json_object();
	if (offer_worker(o) || strcmp(get_text(req, "pin"), SERVICE_PIN_NONE))
		offer_request_opening(o, (struct cargo){.pin = get_text(req, "pin")});
	return json_pack("{s:b, s:i}", "pinned", true, "worker", (int)o->assignment.worker);
}

static uint64_t stayed_ms(const struct offer *o)
{
	return o->assignment.stayed_ns / NS_MS;
}

static json_t *handle_yield(void *ctx, const json_t *req)
{
	struct service *s = ctx;
	struct offer *o = offer_get(s, get_text(req, "volume"));

	if (o && offer_is_in_use(o)) {
		if (!may_wait(req) || stayed_ms(o) >= parcel_number(req, "since_ms") + LEAVE_MS)
			return json_pack("{s:b}", "in_use", true);
		if ((uint64_t)clock_now_ms() >= stayed_ms(o) + LEAVE_MS / 4)
			workers_order_leave(o, ORDER_YIELD, 0);
		return admin_later;
	}
	if (o)
		sockets_yield(o);
	return json_pack("{s:b}", "in_use", false);
}

static bool is_of_volume(const struct offer *o, const char *volume)
{
	size_t len = strlen(volume);

	return !strncmp(o->name, volume, len) && (!o->name[len] || o->name[len] == '@');
}

static json_t *handle_close(void *ctx, const json_t *req)
{
	bool is_closing = false;

	FOR_OFFERS (o, (struct service *)ctx)
		if (offer_worker(o) && is_of_volume(o, get_text(req, "volume")) &&
		    stayed_ms(o) < parcel_number(req, "since_ms")) {
			workers_order_leave(o, ORDER_CLOSE, 0);
			is_closing = true;
		}
	return is_closing && may_wait(req) ? admin_later : json_object();
}

static const struct admin_handler handlers[] = {
	{"status", handle_status},
	{"find", handle_find},
	{"open", handle_open},
	{"close", handle_close},
	{"yield", handle_yield},
	{"pin", handle_pin},
	{NULL, NULL},
};

int service_open_admin(struct service *s)
{
	char path[ADMIN_PATH_MAX], why[ADMIN_WHY_MAX] = ADMIN_PATH_LONG;
	int err = admin_path(path, sizeof(path), s->conf.run_dir, SERVICE_KIND, SERVICE_NAME);
	unsigned tries = 0;

	if (!err) {
		do
			err = admin_open(&s->admin, &s->daemon->loop, path, handlers, s, why,
					 sizeof(why));
		while (patience(err, &tries));
	}
	return err ? log_failed(err, "control socket", why) : 0;
}
