/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/iface.h"

#include <errno.h>
#include <linux/ethtool.h>
#include <linux/if_vlan.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "sys/net/netlink/link.h"
#include "sys/net/peer/address.h"

#define FEATURES_MAX 256u

static int call(unsigned long command, void *arg)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), err;

	if (fd < 0)
		return -errno;
	err = ioctl(fd, command, arg) ? -errno : 0;
	close(fd);
	return err;
}

int iface_ethtool(const char *name, void *command)
{
	struct ifreq req = {.ifr_data = command};

	snprintf(req.ifr_name, sizeof(req.ifr_name), "%s", name);
	return call(SIOCETHTOOL, &req);
}

static bool convert_address(struct xbd_address *out, const struct sockaddr *sa)
{
	struct peer_key key;

	if (!sa || peer_key_of(&key, sa))
		return false;
	*out = peer_endpoint(&key).a;
	return true;
}

/* The interfaces that have an address. */
struct holders {
	struct xbd_address wanted;
	unsigned n, index[2 * IFACES_MAX]; /* also lo and dummies */
};

static void add_holder(void *ctx, unsigned index, const struct xbd_address *a)
{
	struct holders *h = ctx;

	if (h->n < 2 * IFACES_MAX && !memcmp(a, &h->wanted, sizeof(*a)))
		h->index[h->n++] = index;
}

static int find_holders(struct holders *h, const struct sockaddr *addr)
{
	h->n = 0;
	return convert_address(&h->wanted, addr)
		       ? link_visit_addresses(addr->sa_family, add_holder, h)
		       : 0;
}

static int find_by_address(char *name, const struct sockaddr *addr)
{
	struct holders h;
	int err = find_holders(&h, addr);

	if (err)
		return err;
	return h.n && if_indextoname(h.index[0], name) ? 0 : -EADDRNOTAVAIL;
}

int iface_find(struct iface *out, const char *name, const struct sockaddr *addr)
{
	struct ethtool_channels ch = {.cmd = ETHTOOL_GCHANNELS};
	struct iface i = {.queues = 1};
	struct ifreq req = {0};
	int err;

	if (name)
		snprintf(i.name, sizeof(i.name), "%s", name);
	else if ((err = find_by_address(i.name, addr)))
		return err;
	i.index = if_nametoindex(i.name);
	if (!i.index)
		return -ENODEV;
	memcpy(req.ifr_name, i.name, sizeof(req.ifr_name));
	err = call(SIOCGIFMTU, &req);
	if (err)
		return err;
	i.mtu = (uint32_t)req.ifr_mtu;
	i.loopback = !call(SIOCGIFFLAGS, &req) && req.ifr_flags & IFF_LOOPBACK;
	if (!iface_ethtool(i.name, &ch) && ch.combined_count + ch.rx_count)
		i.queues = ch.combined_count + ch.rx_count;
	*out = i;
	return 0;
}

bool ifaces_have(const struct ifaces *set, unsigned index)
{
	for (unsigned i = 0; i < set->n; i++)
		if (set->at[i].index == index)
			return true;
	return false;
}

bool ifaces_add(struct ifaces *set, unsigned index)
{
	struct link_info link;

	if (set->n == IFACES_MAX || ifaces_have(set, index) || link_read(index, &link) ||
	    !strcmp(link.kind, "dummy") || iface_find(&set->at[set->n], link.name, NULL) ||
	    set->at[set->n].loopback)
		return false;
	set->n++;
	return true;
}

void ifaces_add_by_address(struct ifaces *set, const struct sockaddr *addr)
{
	struct holders h;

	(void)find_holders(&h, addr);
	for (unsigned i = 0; i < h.n; i++)
		(void)ifaces_add(set, h.index[i]);
}

bool iface_strips_vlan(const char *name)
{
	struct ethtool_value flags = {.cmd = ETHTOOL_GFLAGS};

	return !iface_ethtool(name, &flags) && flags.data & ETH_FLAG_RXVLAN;
}

int iface_set_flag(const char *name, uint32_t flag, bool on)
{
	struct ethtool_value flags = {.cmd = ETHTOOL_GFLAGS};
	int err = iface_ethtool(name, &flags);

	if (err)
		return err;
	flags.cmd = ETHTOOL_SFLAGS;
	flags.data = on ? flags.data | flag : flags.data & ~flag;
	return iface_ethtool(name, &flags);
}

uint32_t iface_ring_size(const char *name)
{
	struct ethtool_ringparam ring = {.cmd = ETHTOOL_GRINGPARAM};

	return iface_ethtool(name, &ring) ? 0 : ring.rx_pending;
}

/* Features are known by their names only. Returns the number of this one, or -1. */
static int find_feature(const char *name, const char *feature)
{
	union {
		struct ethtool_sset_info set;
		struct ethtool_gstrings names;
		char room[sizeof(struct ethtool_gstrings) + (size_t)FEATURES_MAX * ETH_GSTRING_LEN];
	} u = {.set = {.cmd = ETHTOOL_GSSET_INFO, .sset_mask = 1u << ETH_SS_FEATURES}};

	if (iface_ethtool(name, &u) || !u.set.sset_mask || u.set.data[0] > FEATURES_MAX)
		return -1;
	u.names = (struct ethtool_gstrings){.cmd = ETHTOOL_GSTRINGS, .string_set = ETH_SS_FEATURES};
	if (iface_ethtool(name, &u))
		return -1;
	for (size_t i = 0; i < u.names.len; i++)
		if (!strncmp((char *)u.names.data + i * ETH_GSTRING_LEN, feature, ETH_GSTRING_LEN))
			return (int)i;
	return -1;
}

bool iface_segments_udp(const char *name)
{
	union {
		struct ethtool_gfeatures get;
		struct ethtool_get_features_block room[1 + FEATURES_MAX / 32];
	} u = {.get = {.cmd = ETHTOOL_GFEATURES, .size = FEATURES_MAX / 32}};
	int bit = find_feature(name, "tx-udp-segmentation");

	return bit >= 0 && !iface_ethtool(name, &u) &&
	       u.get.features[bit / 32].active >> bit % 32 & 1;
}

bool iface_hides_vlan(const struct iface *i, const struct sockaddr *addr)
{
	struct vlan_ioctl_args owner = {.cmd = GET_VLAN_VID_CMD};

	return !find_by_address(owner.device1, addr) && strcmp(owner.device1, i->name) &&
	       !call(SIOCGIFVLAN, &owner) && iface_strips_vlan(i->name);
}

struct address_list {
	unsigned index; /* of the interface; 0 = all */
	struct xbd_address *out;
	unsigned n;
};

static void add_address(void *ctx, unsigned index, const struct xbd_address *a)
{
	struct address_list *l = ctx;

	if (l->n < XBD_LOCAL_MAX && (!l->index || l->index == index))
		l->out[l->n++] = *a;
}

int iface_listen_addresses(const struct sockaddr_storage *listen, const char *name,
			   struct xbd_address out[XBD_LOCAL_MAX])
{
	struct address_list l = {.out = out};

	if (!address_is_any(listen))
		return convert_address(out, (const struct sockaddr *)listen);
	if (name && !(l.index = if_nametoindex(name)))
		return 0;
	return link_visit_addresses(AF_UNSPEC, add_address, &l) ?: (int)l.n;
}

uint32_t iface_path_mtu(const struct sockaddr *addr, socklen_t len)
{
	int fd = socket(addr->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0), mtu = 0;
	socklen_t n = sizeof(mtu);

	if (fd < 0)
		return 0;
	if (connect(fd, addr, len) ||
	    (addr->sa_family == AF_INET ? getsockopt(fd, IPPROTO_IP, IP_MTU, &mtu, &n)
					: getsockopt(fd, IPPROTO_IPV6, IPV6_MTU, &mtu, &n)))
		mtu = 0;
	close(fd);
	return mtu < 0 ? 0 : (uint32_t)mtu;
}
