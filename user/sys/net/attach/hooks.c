/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/hooks.h"

#include "sys/net/attach/shared.h"
#include "sys/net/peer/address.h"

static bool is_attached(const struct hooks *h, unsigned ifindex)
{
	for (unsigned i = 0; i < h->n; i++)
		if (h->at[i].ifindex == ifindex)
			return true;
	return false;
}

static int add_hook(struct hooks *h, const struct offload_config *cfg, const struct iface *iface,
		    struct reason *why)
{
	struct attachment *a = &h->at[h->n].a;

	h->at[h->n++].ifindex = iface->index;
	if (h->hook == EXPORTS_ACKS_XDP)
		return attach_export_xdp(a, h->prog, iface, &cfg->listen, why);
	return attach_tc(a, h->prog, iface, &cfg->listen,
			 h->hook == EXPORTS_ACKS ? TCX_INGRESS : TCX_EGRESS, why);
}

int hooks_follow(struct hooks *h, const struct offload_config *cfg, struct reason *why)
{
	struct xbd_endpoint at = address_endpoint(&cfg->listen);
	int err = 0;

	for (unsigned i = h->n; cfg->ifaces.n && i-- > 0;) {
		if (ifaces_have(&cfg->ifaces, h->at[i].ifindex))
			continue;
		attachment_close(&h->at[i].a);
		h->at[i] = h->at[--h->n];
	}
	for (unsigned i = 0; i < cfg->ifaces.n; i++)
		if (!is_attached(h, cfg->ifaces.at[i].index))
			err = add_hook(h, cfg, &cfg->ifaces.at[i], why) ?: err;
	for (unsigned i = 0; i < h->n; i++)
		exports_set_more(&h->at[i].a.entry, h->prog, &at.a, cfg->more_ports);
	return err;
}

void hooks_follow_loopback(struct hooks *h, const struct offload_config *cfg)
{
	const struct sockaddr_in any = {.sin_family = AF_INET,
					.sin_addr = {htonl(INADDR_LOOPBACK)}};
	struct offload_config lo = *cfg;
	struct reason why;

	if (!cfg->has_local)
		return;
	lo.ifaces.n = !h->n && !iface_find(lo.ifaces.at, NULL, (const struct sockaddr *)&any);
	if (ifaces_have(&cfg->ifaces, h->n ? h->at[0].ifindex : lo.ifaces.at[0].index))
		hooks_close(h);
	else
		(void)hooks_follow(h, &lo, &why);
}

void hooks_close(struct hooks *h)
{
	while (h->n)
		attachment_close(&h->at[--h->n].a);
}

bool hooks_are_active(const struct hooks *h)
{
	for (unsigned i = 0; i < h->n; i++)
		if (!attachment_is_active(&h->at[i].a))
			return false;
	return h->n;
}

bool hooks_find_ahead(const struct hooks *h, char *text, size_t size)
{
	enum tcx_side side = h->hook == EXPORTS_WRITES ? TCX_EGRESS : TCX_INGRESS;

	for (unsigned i = 0; i < h->n; i++) {
		uint32_t id = attachment_find_ahead(&h->at[i].a, h->at[i].ifindex, side);
		char name[BPF_OBJ_NAME_LEN] = "", interface[IF_NAMESIZE] = "";

		if (!id || (!read_prog_name(id, name) && prog_is_ours(name)))
			continue;
		(void)if_indextoname(h->at[i].ifindex, interface);
		snprintf(text, size, "the tcx program %s%swith ID %u on %s", name, *name ? " " : "",
			 id, interface);
		return true;
	}
	return false;
}
