/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The changes that may reset a network port: attaching and detaching XDP, and VLAN tag stripping.
 * Each is announced, recorded (nic_record.h), and made on one member of a bond at a time. Without a
 * command's request, a port is changed once in a boot.
 */
#ifndef XBD_HOST_NICS_H
#define XBD_HOST_NICS_H

#include "ops/host/nic_record.h"
#include "sys/config/config.h"
#include "sys/io/lock.h"
#include "sys/net/af_xdp/xdp_prog.h"

#define NICS_MAX 32u

struct nics {
	/* Set by the caller. */
	const struct xbd_conf *conf;
	const char *config; /* its file, NULL = the usual one */
	void (*tell)(void *ctx, const char *line);
	void *ctx;
	bool dry_run;

	char dir[CONF_PATH_MAX]; /* of the records */
	struct lock lock;
	struct link_change change;
	char why[CONF_WHY_MAX]; /* after an error */
};

/* One process at a time changes ports or records. 0 or negative errno; nics_unlock() follows both.
 */
int nics_lock(struct nics *n);
void nics_unlock(struct nics *n);
void nics_tell(const struct nics *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* A port with its record. The caller holds the lock for all functions that take one. */
struct nic {
	struct link_info link;
	struct nic_record record;
};
/* False = the port is gone. */
bool nic_load(const struct nics *n, unsigned index, struct nic *out);
/* A failure is only reported: a host with a read-only disk still serves. */
void nic_save(const struct nics *n, const struct nic *nic);

/* The ports on which the configured nodes would use XDP. */
struct nic_wishes {
	unsigned n;
	struct xdp_wish at[NICS_MAX];
	bool is_in_use[NICS_MAX]; /* such a node runs */
};
void nics_list_wishes(const struct nics *n, struct nic_wishes *out);
/* The index of the port, which is added if it is new; NICS_MAX = there is no room. */
unsigned nic_wishes_add(struct nic_wishes *w, const struct iface *port);

/* Joins the port's program, after attaching it if need be. As xdp_prog_attach(). */
int nic_claim(struct nics *n, const struct xdp_wish *wish, bool is_requested, struct xdp_prog **out,
	      struct reason *why);
/* The daemons close their sockets until then (CLOCK_BOOTTIME). False = some have not. */
bool nic_release(struct xdp_prog *x, uint64_t until_ns);
/* Detaches the nodes' program and holds the port. restores: also its VLAN tag stripping. */
int nic_detach(struct nics *n, unsigned index, bool restores);

/* These take the lock. 0, or negative errno with n->why. */
/* Attaches to the ports of the configured nodes, and to those that were paused. */
int nics_attach(struct nics *n, bool is_requested);
int nics_detach(struct nics *n, bool restores);
/* Is a port held without its program? */
bool nics_are_paused(struct nics *n);

#endif
