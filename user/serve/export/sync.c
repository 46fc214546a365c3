/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * File systems on a mapped device are synced before a snapshot. "xbd map --sync" does that, outside
 * the service: it may wait for this process, and would then keep systemd from restarting that.
 */
#include <errno.h>

#include "base/time.h"
#include "serve/device/holders.h"
#include "serve/export/private.h"
#include "serve/export/root_request.h"
#include "sys/io/file.h"

static bool request_sync(const struct export *x, const char *mark)
{
	char request[XBD_NAME_MAX + sizeof("+sync")];

	if (file_symlink("requested", mark))
		return false;
	if (!geteuid()) {
		export_start_xbd(x, "map", "--sync", false);
		return true;
	}
	snprintf(request, sizeof(request), "%s+sync", x->args->volume.volume);
	return root_request_send(request);
}

int export_sync_device(void *ctx, const struct xbd_uuid *id, uint64_t ms)
{
	struct export *x = ctx;
	const uint64_t now = loop_now(x->frontend_args.loop);
	struct export_sync *s = &x->sync;
	char mark[PATH_MAX];
	struct mapped_device d;

	snprintf(mark, sizeof(mark), HOLDERS_SYNC_MARK, x->args->volume.conf->run_dir,
		 x->args->volume.volume);
	if (!uuid_equal(&s->id, id))
		*s = (struct export_sync){
			*id, now + ms * NS_MS,
			export_look_up_device(x, &d) && request_sync(x, mark) ? -EINPROGRESS : 0};
	if (s->res != -EINPROGRESS)
		return s->res;
	if (readlink(mark, &(char){0}, 1) < 0) {
		s->res = 0;
	} else if (now >= s->until_ns) {
		export_warn(x,
			    "the file systems on its device were not synced within %u s, so a "
			    "snapshot may lack what they have cached",
			    (unsigned)(ms / 1000));
		s->res = -ETIMEDOUT;
	}
	return s->res;
}
