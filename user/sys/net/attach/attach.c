/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/attach.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <linux/if_link.h>
#include <stdio.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/clofork.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/peer/address.h"

static int enter_shared(struct attachment *a, enum exports_hook hook, int prog_fd,
			const struct iface *iface, const struct sockaddr_storage *listen)
{
	struct xbd_endpoint at = address_endpoint(listen);

	return exports_enter(&a->entry, hook, prog_fd, iface, &at);
}

/* Before Linux 6.6. The lock keeps an export that stops from removing the qdisc meanwhile. */
static int attach_filter(struct attachment *a, int prog_fd, const struct iface *iface,
			 const struct sockaddr_storage *listen, enum tcx_side side)
{
	struct xbd_endpoint at = address_endpoint(listen);
	int lock = shared_lock(SHARED_LOCK_SHORT_MS);
	int err = clsact_attach(&a->filter, prog_fd, iface->index, side, &at);

	shared_unlock(lock);
	return err;
}

int attach_tc(struct attachment *a, int prog_fd, const struct iface *iface,
	      const struct sockaddr_storage *listen, enum tcx_side side, struct reason *why)
{
	int err;

	*a = ATTACHMENT_NONE;
	if (!enter_shared(a, side == TCX_INGRESS ? EXPORTS_ACKS : EXPORTS_WRITES, prog_fd, iface,
			  listen))
		return 0;
	a->link_fd = clofork_set(
		bpf_link_create(prog_fd, (int)iface->index, (enum bpf_attach_type)side, NULL));
	err = a->link_fd < 0 ? a->link_fd : 0;
	if (err)
		a->link_fd = -1;
	if (err == -EINVAL) /* no such links */
		err = attach_filter(a, prog_fd, iface, listen, side);
	if (err == -EPERM || err == -EACCES)
		return rights_refused(err, "TC programs", RIGHTS_BPF, why);
	if (err == -ENOENT)
		EXPLAIN(why, TC_UNSUPPORTED,
			"this kernel has neither tcx (Linux 6.6) nor the modules sch_ingress and "
			"cls_bpf");
	else if (err)
		EXPLAIN(why, NONE, "TC program on %s: %s", iface->name, xbd_strerror(err));
	return err;
}

int attach_xdp(struct attachment *a, int prog_fd, const struct iface *iface, bool native,
	       struct reason *why)
{
	LIBBPF_OPTS(bpf_link_create_opts, opts,
		    .flags = native ? XDP_FLAGS_DRV_MODE : XDP_FLAGS_SKB_MODE);
	int fd = bpf_link_create(prog_fd, (int)iface->index, BPF_XDP, &opts);

	*a = ATTACHMENT_NONE;
	if (fd >= 0) {
		a->link_fd = clofork_set(fd);
		return 0;
	}
	/* A request by netlink would get the driver's explanation, but may stop the port again. */
	EXPLAIN(why, NONE, "%s XDP on %s: %s", native ? "native" : "generic", iface->name,
		xbd_strerror(fd));
	return fd;
}

bool is_driver_at_fault(const struct iface *iface)
{
	return !find_xdp_prog(iface->index) && !rights_missing(RIGHTS_BPF);
}

int attach_export_xdp(struct attachment *a, int prog_fd, const struct iface *iface,
		      const struct sockaddr_storage *listen, struct reason *why)
{
	uint32_t there;

	*a = ATTACHMENT_NONE;
	if (!enter_shared(a, EXPORTS_ACKS_XDP, prog_fd, iface, listen))
		return 0;
	there = find_xdp_prog(iface->index);
	return there ? explain_occupied(iface, there, why)
		     : attach_xdp(a, prog_fd, iface, true, why);
}

void attachment_close(struct attachment *a)
{
	if (a->link_fd >= 0) {
		(void)bpf_link_detach(a->link_fd);
		clofork_close(a->link_fd);
	}
	if (a->filter.ifindex) {
		int lock = shared_lock(SHARED_LOCK_SHORT_MS);

		(void)clsact_detach(&a->filter);
		shared_unlock(lock);
	}
	exports_leave(&a->entry);
	*a = ATTACHMENT_NONE;
}

bool attachment_is_active(const struct attachment *a)
{
	if (a->entry.link >= 0)
		return exports_is_entered(&a->entry);
	return a->filter.ifindex ? clsact_attached(&a->filter)
				 : shared_link_is_attached(a->link_fd);
}

uint32_t attachment_find_ahead(const struct attachment *a, unsigned ifindex, enum tcx_side side)
{
	struct bpf_link_info link = {0}; /* stays zero for a filter */
	uint32_t len = sizeof(link);

	(void)bpf_obj_get_info_by_fd(a->entry.link >= 0 ? a->entry.link : a->link_fd, &link, &len);
	return link.type == BPF_LINK_TYPE_XDP ? 0 : find_tcx_ahead(ifindex, side, link.prog_id);
}
