/* SPDX-License-Identifier: BSD-2-Clause */
/* The export as the user of its volume. */
#include "export/private.h"
#include "io/log.h"

static void log_line(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
	log_about(about);
	if (warning)
		log_warn("%s", text);
	else
		log_info("%s", text);
	log_about(NULL);
}

static void resize_server(void *ctx, uint64_t size)
{
	struct export *x = ctx;

	if (x->nbd)
		nbd_server_resize(x->nbd, size);
}

static const struct volume_ops client_callbacks = {
	.log = log_line,
	.owned = export_own_epoch,
	.grown = resize_server,
	.add_status = export_add_status,
	.add_stats = export_add_stats,
};

int export_open_client(struct export *x, const struct volume_config *cfg)
{
	return volume_open(&x->vol, &x->daemon.loop, cfg, &client_callbacks, x);
}
