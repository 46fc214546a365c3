/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/view_lookup.h"

#include <stdlib.h>
#include <string.h>

#include "control/query/look_up.h"

static void look_up(struct loop_call *call)
{
	struct view_lookup *l = container_of(call, struct view_lookup, call);
	struct cluster cl = {.conf = &l->conf, .stop_fd = call->stop_fd};

	if (l->plan)
		l->err = view_plan_refresh(&cl, l->plan);
	else if (!(l->err = volume_open_all_records(&cl, &l->base.volume)))
		l->err = view_plan_load_base(&cl, &l->base, &l->plan);
	memcpy(l->why, cl.why, sizeof(l->why));
	cluster_close(&cl);
}

static void destroy(struct loop_call *call)
{
	struct view_lookup *l = container_of(call, struct view_lookup, call);

	view_plan_free(l->plan);
	free(l);
}

struct view_lookup *view_lookup_new(const struct xbd_conf *conf, struct loop_task *task)
{
	struct view_lookup *l = malloc(sizeof(*l));

	if (l)
		*l = (struct view_lookup){{look_up, destroy, task}, .conf = *conf};
	return l;
}
