/* SPDX-License-Identifier: BSD-2-Clause */
/* A store is closed in order and opened again; the power may fail at any point of that. */
#include "engine/store/internal.h"
#include "trial.h"

static void ended(void *ctx, int err)
{
	((struct rig *)ctx)->err = err;
}

/* Until the call has ended. */
static void go_on(struct trial *r)
{
	for (unsigned i = 0; r->rig.err == 1; i++) {
		trial_check(r, i < 1000000, "closing or opening hangs");
		store_kick(r->rig.st);
		if (fakedisk_step(r->rig.fd) && r->point)
			r->point(r);
	}
	trial_check(r, !r->rig.err, store_error_text(r->rig.st));
}

void trial_restart(struct trial *r)
{
	trial_settle(r);
	r->rig.err = 1;
	store_close(r->rig.st, ended, &r->rig);
	go_on(r);
	store_free(r->rig.st);
	r->rig.st = rig_new_store(r->rig.fd);
	r->rig.err = 1;
	store_open(r->rig.st, ended, &r->rig);
	go_on(r);
	total.by_summary += r->rig.st->recovery.summary;
	trial_check_all(r);
}
