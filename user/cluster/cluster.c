/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/cluster.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "io/clock.h"
#include "meta/lock.h"

int cluster_open(struct cluster *cl, bool create)
{
	const struct meta_options o = {.etcd = &cl->conf->etcd, .create = create};

	if (cl->meta)
		return 0;
	return meta_open_with(&cl->meta, cl->conf->meta, &o, cl->why, sizeof(cl->why));
}

void cluster_close(struct cluster *cl)
{
	meta_close(cl->meta);
	cl->meta = NULL;
}

int cluster_open_in_child(struct cluster *cl)
{
	cl->meta = NULL;
	return cluster_open(cl, false);
}

void cluster_sleep_ms(struct cluster *cl, unsigned ms)
{
	for (unsigned part; ms; ms -= part) {
		part = ms < 1000 ? ms : 1000;
		if (cl->meta)
			(void)meta_renew_locks(cl->meta);
		clock_sleep_ms(part);
	}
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

int cluster_fail_meta(struct cluster *cl, int err)
{
	const char *why = meta_why(cl->meta);

	return cluster_fail(cl, err, "%s", *why ? why : "out of memory");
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

int cluster_edit_volume(struct cluster *cl, const char *name,
			int (*edit)(struct meta_volume *v, void *ctx), void *ctx)
{
	int err = -XBD_ESTALE;

	for (int tries = 0; err == -XBD_ESTALE && tries < CLUSTER_PUT_TRIES; tries++) {
		struct meta_volume v;
		int edited;

		err = meta_volume_get(cl->meta, name, &v);
		if (err)
			break;
		edited = edit(&v, ctx);
		err = edited > 0 ? meta_volume_put(cl->meta, &v) : 0;
		meta_volume_free(&v);
		if (edited < 0)
			return edited;
	}
	return err ? cluster_fail_meta(cl, err) : 0;
}
