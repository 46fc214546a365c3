/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/nics.h"

#include <fcntl.h>
#include <linux/ethtool.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/config/paths.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/net/af_xdp/port_owner.h"
#include "sys/net/af_xdp/store_entry.h"
#include "sys/net/attach/detach.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/rights.h"

#define RECORDS_DIR "/var/lib/xbd/nics"
#define RELEASE_MS  3000 /* daemons look twice a second */
#define UNBIND_MS   200u /* the kernel frees a queue after its socket */
#define SILENT_MS   1000
#define DETACH_NS   (120 * NS_S)

static void find_dir(struct nics *n)
{
	const char *slash = n->config ? strrchr(n->config, '/') : NULL;

	if (!n->config || !strcmp(n->config, CONF_FILE) || !strcmp(n->config, "/dev/null"))
		snprintf(n->dir, sizeof(n->dir), RECORDS_DIR);
	else
		snprintf(n->dir, sizeof(n->dir), "%.*snics",
			 slash ? (int)(slash + 1 - n->config) : 0, n->config);
}

static void await_lock(struct nics *n)
{
	if (lock_take(&n->lock, SILENT_MS) != -EWOULDBLOCK)
		return;
	nics_tell(n, "# waiting for another \"xbd host\" command, which has locked %s", n->dir);
	(void)lock_take(&n->lock, LOCK_FOREVER);
}

int nics_lock(struct nics *n)
{
	find_dir(n);
	n->lock = (struct lock){.fd = -1};
	if (n->dry_run)
		return 0;
	if (rights_missing(RIGHT(CAP_NET_ADMIN) | RIGHT(CAP_SYS_ADMIN)))
		return SET_WHY(n->why, -EPERM, "no permission to change NICs: run it as root");
	(void)path_make_dir(n->dir);
	n->lock.fd = open(n->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (n->lock.fd >= 0) /* else nic_save() reports why */
		await_lock(n);
	return 0;
}

void nics_unlock(struct nics *n)
{
	if (n->lock.fd >= 0) {
		lock_release(&n->lock);
		close(n->lock.fd);
	}
	n->lock.fd = -1;
}

void nics_tell(const struct nics *n, const char *fmt, ...)
{
	char line[CONF_WHY_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	n->tell(n->ctx, line);
}

bool nic_load(const struct nics *n, unsigned index, struct nic *out)
{
	if (link_read(index, &out->link))
		return false;
	nic_file_load(n->dir, &out->link, &out->record);
	return true;
}

void nic_save(const struct nics *n, const struct nic *nic)
{
	int err = n->dry_run ? 0 : nic_file_save(n->dir, &nic->link, &nic->record);

	if (err)
		nics_tell(n, "# cannot record the state of %s in %s: %s", nic->link.name, n->dir,
			  xbd_strerror(err));
}

/* ---- changes ---- */

static void announce(const struct nics *n, const struct nic *nic, const char *what)
{
	nics_tell(n, "%s: %s%s", nic->link.name, what,
		  link_find_standby(&nic->link)
			  ? "; its link may drop, while another member of its bond serves"
			  : "; its link may drop for some seconds");
}

static void report_link(const struct nics *n, const struct nic *nic)
{
	if (!n->change.has_returned)
		nics_tell(n, "# %s: the link is not back after %u s", nic->link.name,
			  LINK_RETURN_S);
	else if (n->change.has_dropped)
		nics_tell(n, "# %s: the link was down for %lld ms", nic->link.name,
			  (long long)n->change.down_ms);
}

static bool begin_change(struct nics *n, const struct nic *nic)
{
	if (link_change_begin(&n->change, nic->link.index))
		return true;
	nics_tell(n, "# %s is left alone, because another member of its bond has not come back",
		  nic->link.name);
	return false;
}

static void set_stripping(struct nics *n, struct nic *nic, bool on)
{
	int err;

	if (!on && nic->record.must_strip)
		return;
	announce(n, nic,
		 on ? "turning VLAN tag stripping (rxvlan) on again"
		    : "turning VLAN tag stripping (rxvlan) off, so that XDP sees the tags");
	if (n->dry_run || !begin_change(n, nic))
		return;
	nic->record.was_stripping = true;
	nic_save(n, nic);
	err = iface_set_flag(nic->link.name, ETH_FLAG_RXVLAN, on);
	link_change_end(&n->change);
	report_link(n, nic);
	if (err)
		nics_tell(n, "# %s: the driver refuses: %s", nic->link.name, xbd_strerror(err));
	nic->record.was_stripping = !iface_strips_vlan(nic->link.name);
	nic->record.must_strip = !on && !nic->record.was_stripping;
}

static int explain_hold(const struct nic *nic, struct reason *why)
{
	if (nic->record.best == NET_LEVEL_UDP)
		EXPLAIN(why, XDP_FAULTY, "%s: %s", nic->link.name, nic->record.evidence);
	else
		EXPLAIN(why, XDP_PAUSED, "XDP was paused or detached on %s", nic->link.name);
	return XDP_NOT_ATTACHED;
}

static int attach(struct nics *n, struct nic *nic, const struct xdp_wish *wish,
		  struct xdp_prog **out, struct reason *why)
{
	int err;

	announce(n, nic, "attaching XDP");
	if (n->dry_run)
		return XDP_NOT_ATTACHED;
	nic_record_try(&nic->record, NET_LEVEL_XDP_COPY);
	nic_save(n, nic);
	n->change.has_dropped = n->change.is_xdp_refused = false;
	n->change.has_returned = true;
	err = xdp_prog_attach(out, wish, NULL, &n->change, why);
	report_link(n, nic);
	nic->record.trying = NET_LEVEL_UDP;
	if (n->change.is_xdp_refused)
		snprintf(nic->record.refusal, sizeof(nic->record.refusal), "%.159s", why->text);
	else if (!err)
		nic->record.refusal[0] = 0;
	text_sanitize(nic->record.refusal);
	/* The record prevents another attempt, or nothing has happened. */
	if (n->change.is_xdp_refused ||
	    (err && err != XDP_NOT_ATTACHED && !n->change.has_dropped)) {
		nic->record.is_held = false;
		nic->record.attaches -= nic->record.attaches != 0;
	}
	if (err || n->change.is_xdp_refused)
		nics_tell(n, "# %s", why->text);
	return err;
}

/* Another program is joined without a reset, but only if ours has not been taken off. */
static int join(struct nics *n, const struct nic *nic, const struct xdp_wish *wish,
		bool is_requested, struct xdp_prog **out, struct reason *why)
{
	struct xdp_wish allowed = *wish;
	int err;

	if (n->dry_run)
		return 0;
	if (nic->record.is_held && !is_requested)
		allowed.native = allowed.generic = false;
	err = xdp_prog_attach(out, &allowed, NULL, &n->change, why);
	return err == XDP_NOT_ATTACHED ? explain_hold(nic, why) : err;
}

/* The driver is not asked again. Generic XDP does not involve it. */
static int recall_refusal(struct nics *n, struct nic *nic, const struct xdp_wish *wish,
			  bool is_requested, struct xdp_prog **out, struct reason *why)
{
	struct xdp_wish generic = *wish;
	int err = -EOPNOTSUPP;

	generic.native = false;
	if (is_requested)
		nic->record.is_held = false;
	if (nic->record.is_held)
		return explain_hold(nic, why);
	if (wish->generic)
		err = join(n, nic, &generic, is_requested, out, why);
	if (!err || !wish->generic)
		EXPLAIN(why, NONE, "%s", nic->record.refusal);
	return err;
}

int nic_claim(struct nics *n, const struct xdp_wish *wish, bool is_requested, struct xdp_prog **out,
	      struct reason *why)
{
	uint64_t now = clock_read_ns(CLOCK_BOOTTIME);
	bool may_change, is_allowed, is_refused;
	struct nic nic;
	int err;

	*out = NULL;
	if (!n->dry_run)
		link_change_recover(wish->iface.index);
	if (!nic_load(n, wish->iface.index, &nic))
		return FAIL_WITH(why, -ENODEV, "the interface does not exist");
	is_allowed = nic.record.best < NET_LEVEL_UDP || wish->is_temporary;
	is_refused = *nic.record.refusal && !wish->is_temporary && !nic.link.xdp_id;
	may_change = is_requested && is_allowed && !is_refused;
	if (!nic.link.xdp_id) /* a check was killed */
		nic.record.trying = NET_LEVEL_UDP;
	if (nic.link.xdp_id || !wish->native)
		err = join(n, &nic, wish, is_requested, out, why);
	else if (is_allowed && is_refused)
		err = recall_refusal(n, &nic, wish, is_requested, out, why);
	else if (is_allowed && (may_change = nic_record_change(&nic.record, is_requested, now)))
		err = attach(n, &nic, wish, out, why);
	else
		err = explain_hold(&nic, why);
	if ((!err || n->dry_run) && may_change && wish->has_vlan &&
	    iface_strips_vlan(nic.link.name))
		set_stripping(n, &nic, false);
	if (*out) {
		nic.record.is_held |= (*out)->is_native;
		if (!(*out)->state->mtu)
			nic_record_publish(&nic.record, (*out)->state);
		else /* a daemon has found that while no owner ran */
			(void)nic_record_collect(&nic.record, (*out)->state);
	}
	nic_save(n, &nic);
	return err;
}

bool nic_release(struct xdp_prog *x, uint64_t until_ns)
{
	int64_t end = clock_now_ms() + RELEASE_MS;
	struct store_entry *view;
	bool has_sockets, had_sockets;

	x->state->released_ns = until_ns;
	if (store_entry_watch(&view, &x->maps, x->iface.index))
		return false;
	had_sockets = store_entry_sees_sockets(view);
	while ((has_sockets = store_entry_sees_sockets(view)) && clock_now_ms() < end)
		clock_sleep_ms(20);
	store_entry_free(view);
	if (had_sockets)
		clock_sleep_ms(UNBIND_MS);
	return !has_sockets;
}

static int detach_program(struct nics *n, const struct nic *nic)
{
	struct xdp_wish wish = {0};
	struct xdp_prog *x;
	struct reason why;
	int err;

	if (!nic->link.xdp_id || !has_node_program(nic->link.index))
		return 0;
	announce(n, nic, "detaching XDP");
	if (n->dry_run)
		return 0;
	if (!begin_change(n, nic))
		return SET_WHY(n->why, -ENOLINK, "XDP is still attached to %s", nic->link.name);
	if (!iface_find(&wish.iface, nic->link.name, NULL) &&
	    !xdp_prog_attach(&x, &wish, NULL, &n->change, &why)) {
		if (!nic_release(x, clock_read_ns(CLOCK_BOOTTIME) + DETACH_NS))
			nics_tell(
				n,
				"# %s: a daemon of an older version, or one that hangs, keeps its "
				"queues until it is restarted",
				nic->link.name);
		xdp_prog_close(x);
	}
	n->change.began_ms = clock_now_ms();
	err = net_detach_node_program(nic->link.index);
	link_change_end(&n->change);
	report_link(n, nic);
	return err < 0 ? SET_WHY(n->why, err, "cannot detach XDP from %s: %s", nic->link.name,
				 xbd_strerror(err))
		       : 0;
}

int nic_detach(struct nics *n, unsigned index, bool restores)
{
	struct nic nic;
	int err;

	if (!n->dry_run)
		link_change_recover(index);
	if (!nic_load(n, index, &nic))
		return 0;
	nic.record.is_held = true;
	err = n->dry_run ? 0 : nic_file_save(n->dir, &nic.link, &nic.record);
	if (err && port_owner_runs())
		return SET_WHY(n->why, -EIO,
			       "cannot write to %s (%s), so xbd-host would attach XDP again: make "
			       "it writable, or stop xbd-host",
			       n->dir, xbd_strerror(err));
	err = detach_program(n, &nic);
	if (!err && restores && nic.record.was_stripping)
		set_stripping(n, &nic, true);
	nic.record.trying = NET_LEVEL_UDP;
	nic_save(n, &nic);
	return err;
}

/* ---- all ports ---- */

static bool is_active_member(const struct link_info *link)
{
	struct link_info bond;

	return link->bond && !link_read(link->bond, &bond) && bond.active == link->index;
}

/* Adds the ports that have the nodes' program or are held. */
static void add_known_ports(struct nics *n, struct nic_wishes *w)
{
	struct if_nameindex *list = if_nameindex();

	find_dir(n);
	for (const struct if_nameindex *i = list; i && i->if_index; i++) {
		struct iface port;
		struct nic nic;
		unsigned at;

		if (!nic_load(n, i->if_index, &nic) ||
		    !(nic.record.is_held || (nic.link.xdp_id && has_node_program(i->if_index))) ||
		    iface_find(&port, i->if_name, NULL) ||
		    (at = nic_wishes_add(w, &port)) == NICS_MAX)
			continue;
		w->at[at].native = true;
		w->at[at].has_vlan |= nic.record.was_stripping;
	}
	if (list)
		if_freenameindex(list);
}

/* Backup members first: their change shows whether the active one has to hand over. */
static void sort_ports(struct nic_wishes *w)
{
	struct nic_wishes was = *w;

	w->n = 0;
	for (int is_active = 0; is_active < 2; is_active++) {
		for (unsigned i = 0; i < was.n; i++) {
			struct link_info link = {0};

			(void)link_read(was.at[i].iface.index, &link);
			if (is_active_member(&link) == is_active && w->n < NICS_MAX)
				w->at[w->n++] = was.at[i];
		}
	}
}

/* Without a pin the program would end with this command, so the owner or a daemon attaches it. */
static void prepare(struct nics *n, const struct xdp_wish *wish, bool is_requested)
{
	struct nic nic;

	link_change_recover(wish->iface.index);
	if (!nic_load(n, wish->iface.index, &nic) || (nic.record.is_held && !is_requested))
		return;
	if (wish->has_vlan && !*nic.record.refusal && iface_strips_vlan(nic.link.name))
		set_stripping(n, &nic, false);
	nic.record.is_held = nic.link.xdp_id;
	nic.record.attaches = 0;
	nic_save(n, &nic);
}

int nics_attach(struct nics *n, bool is_requested)
{
	struct nic_wishes w;
	int err;

	nics_list_wishes(n, &w);
	if (is_requested)
		add_known_ports(n, &w);
	if (!w.n)
		return 0;
	sort_ports(&w);
	err = nics_lock(n);
	for (unsigned i = 0; !err && i < w.n; i++) {
		struct xdp_prog *x = NULL;
		struct reason why;

		if (!n->dry_run && !pins_are_possible())
			prepare(n, &w.at[i], is_requested);
		else if (nic_claim(n, &w.at[i], is_requested, &x, &why) &&
			 (why.code == FINDING_XDP_FAULTY || why.code == FINDING_XDP_OCCUPIED))
			nics_tell(n, "# no XDP: %s", why.text);
		xdp_prog_close(x);
	}
	nics_unlock(n);
	return err;
}

int nics_detach(struct nics *n, bool restores)
{
	struct nic_wishes w;
	int err;

	nics_list_wishes(n, &w);
	add_known_ports(n, &w);
	if (!w.n)
		return 0;
	sort_ports(&w);
	err = nics_lock(n);
	for (unsigned i = 0; !err && i < w.n; i++)
		err = nic_detach(n, w.at[i].iface.index, restores);
	nics_unlock(n);
	return err;
}

bool nics_are_paused(struct nics *n)
{
	struct nic_wishes w;
	struct nic nic;

	find_dir(n);
	nics_list_wishes(n, &w);
	for (unsigned i = 0; i < w.n; i++)
		if (nic_load(n, w.at[i].iface.index, &nic) && nic.record.is_held &&
		    !nic.link.xdp_id)
			return true;
	return false;
}
