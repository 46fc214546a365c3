/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/cluster.h"

#include "base/minmax.h"
#include "control/meta/lock.h"
#include "sys/io/clock.h"

int cluster_open(struct cluster *cl, bool create)
{
	const struct meta_options o = {.etcd = &cl->conf->etcd,
				       .create = create,
				       .stop_fd = cl->stop_fd,
				       .run_dir = cl->conf->run_dir};
	int err = cl->meta
			  ? 0
			  : meta_open_with(&cl->meta, cl->conf->meta, &o, cl->why, sizeof(cl->why));

	cl->lacks_metadata = err;
	return err;
}

void cluster_close(struct cluster *cl)
{
	meta_close(cl->meta);
	cl->meta = NULL;
}

void cluster_sleep_ms(struct cluster *cl, unsigned ms)
{
	for (unsigned part; ms; ms -= part) {
		part = ms < 1000 ? ms : 1000;
		if (cl->meta)
			(void)meta_renew_locks(cl->meta);
		if (cl->sleep_ms)
			cl->sleep_ms(cl->sleep_ctx, part);
		else
			clock_sleep_ms(part);
	}
}

void deadline_note_progress(struct deadline *d)
{
	d->progress_ms = clock_now_ms();
	d->first_ms = d->first_ms ?: d->progress_ms;
}

int cluster_wait(struct cluster *cl, struct deadline *d)
{
	int64_t now_ms;

	if (!d->first_ms)
		deadline_note_progress(d);
	now_ms = clock_now_ms();
	if (process_is_stopping())
		return cluster_fail(cl, -EINTR, "interrupted");
	if (now_ms - d->progress_ms >= d->timeout_ms)
		return -ETIMEDOUT;
	cluster_sleep_ms(cl, (unsigned)clamp_u64((uint64_t)(now_ms - d->first_ms) / 4, 1,
						 d->pause_ms ?: 200));
	return 0;
}

int cluster_fail(struct cluster *cl, int err, const char *fmt, ...)
{
	va_list ap;

	XBD_ASSERT(err < 0);
	va_start(ap, fmt);
	text_vwhy(cl->why, sizeof(cl->why), err, fmt, ap);
	va_end(ap);
	return err;
}

int cluster_fail_memory(struct cluster *cl)
{
	return cluster_fail(cl, -ENOMEM, "out of memory");
}

struct failure cluster_save_failure(const struct cluster *cl, int err)
{
	struct failure f = {.err = err};

	memcpy(f.why, cl->why, sizeof(f.why));
	return f;
}

int cluster_restore_failure(struct cluster *cl, const struct failure *f)
{
	memcpy(cl->why, f->why, sizeof(cl->why));
	return f->err;
}

int cluster_new_uuid(struct cluster *cl, struct xbd_uuid *out)
{
	int err = xbd_uuid_random(out);

	return err ? cluster_fail(cl, err, "cannot get random numbers") : 0;
}

int cluster_result(struct cluster *cl, int err)
{
	const char *why = meta_why(cl->meta);

	return err ? cluster_fail(cl, err, "%s", *why ? why : "out of memory") : 0;
}

int cluster_list_volumes(struct cluster *cl, struct meta_volumes *out)
{
	return cluster_result(cl, meta_volume_list(cl->meta, &out->at, &out->n));
}

int cluster_list_intents(struct cluster *cl, struct meta_intents *out)
{
	return cluster_result(cl, meta_intents_load(cl->meta, out));
}

int cluster_get_intent(struct cluster *cl, enum intent_kind kind, const struct xbd_uuid *uuid,
		       struct meta_intent *out)
{
	return cluster_result(cl, meta_intent_get(cl->meta, kind, uuid, out));
}

void meta_volumes_free(struct meta_volumes *list)
{
	meta_volume_list_free(list->at, list->n);
}

void meta_intents_free(struct meta_intents *list)
{
	free(list->at);
}

void cluster_note(const struct cluster *cl, const char *fmt, ...)
{
	char text[CLUSTER_WHY_MAX];
	va_list ap;

	if (!cl->note)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	cl->note(cl->note_ctx, text);
}

void cluster_record(struct cluster *cl, const char *fmt, ...)
{
	const struct failure before = cluster_save_failure(cl, 0);
	char text[CLUSTER_WHY_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	cluster_note(cl, "%s", text);
	if (cl->record)
		cl->record(cl, text);
	(void)cluster_restore_failure(cl, &before);
}

int cluster_get_volume(struct cluster *cl, const char *name, struct meta_volume *v)
{
	*v = (struct meta_volume){0};
	return cluster_open(cl, false) ?: cluster_result(cl, meta_volume_get(cl->meta, name, v));
}
