/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/cluster.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"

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

int cluster_fail(struct cluster *cl, int err, const char *fmt, ...)
{
	char text[CLUSTER_WHY_MAX]; /* an argument may lie in cl->why */
	va_list ap;

	XBD_ASSERT(err < 0);
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	memcpy(cl->why, text, sizeof(text));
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
