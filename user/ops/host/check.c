/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/check.h"

#include "base/error.h"
#include "sys/io/clock.h"
#include "sys/net/af_xdp/xdp.h"
#include "sys/net/attach/programs.h"

#define SHORT_QUEUES 2u

static void skip_port(struct port_check *p, const char *why)
{
	for (unsigned level = 0; level < 2; level++)
		snprintf(p->level[level].why, sizeof(p->level[level].why), "%.159s", why);
}

static void mark_trying(struct nics *n, unsigned index, enum net_level level)
{
	struct nic nic;

	if (!nic_load(n, index, &nic))
		return;
	nic_record_try(&nic.record, level);
	nic_save(n, &nic);
}

static void run_levels(struct nics *n, struct port_check *p, struct trial_port *t)
{
	struct trial_result *zerocopy = &p->level[NET_LEVEL_XDP_ZEROCOPY];
	struct reason why;

	mark_trying(n, p->port.index, NET_LEVEL_XDP_COPY);
	trial_port_run(t, false, &p->level[NET_LEVEL_XDP_COPY]);
	if (p->level[NET_LEVEL_XDP_COPY].verdict != TRIAL_PASSED) {
		snprintf(zerocopy->why, sizeof(zerocopy->why), "copy mode has not passed");
	} else if (!xdp_is_zerocopy_safe(&p->port, &why)) {
		zerocopy->verdict = TRIAL_UNSUPPORTED;
		snprintf(zerocopy->why, sizeof(zerocopy->why), "%.159s", why.text);
	} else {
		mark_trying(n, p->port.index, NET_LEVEL_XDP_ZEROCOPY);
		trial_port_run(t, true, zerocopy);
	}
}

static void test_program(struct nics *n, struct host_check *c, struct port_check *p,
			 struct xdp_prog *x)
{
	struct trial_port *t = NULL;
	struct reason why;

	if (!x->is_native)
		EXPLAIN(&why, NONE, "the XDP program is in generic mode");
	else if (!nic_release(x, clock_read_ns(CLOCK_BOOTTIME) + TRIAL_RELEASE_NS))
		EXPLAIN(&why, NONE,
			"a daemon of an older version, or one that hangs, has the queues");
	else
		t = trial_port_open(&c->trial, x, &why);
	if (!t) {
		skip_port(p, why.text);
		return;
	}
	run_levels(n, p, t);
	trial_port_close(t);
}

/* The map first: the owner stores what it finds there. */
static void store_verdict(struct nics *n, struct port_check *p, const struct port_check *tested,
			  struct xdp_prog *x)
{
	struct nic nic;

	if (!nic_load(n, p->port.index, &nic))
		return;
	nic.record.best = p->record.best;
	nic_record_judge(&nic.record, &tested->level[NET_LEVEL_XDP_ZEROCOPY],
			 &tested->level[NET_LEVEL_XDP_COPY]);
	if (x)
		nic_record_publish(&nic.record, x->state);
	nic.record.trying = NET_LEVEL_UDP;
	nic_save(n, &nic);
	p->record = nic.record;
}

static void restore_port(struct nics *n, const struct nic *before)
{
	struct nic nic;

	if (before->link.xdp_id)
		return;
	(void)nic_detach(n, before->link.index, !before->record.was_stripping);
	if (!nic_load(n, before->link.index, &nic))
		return;
	/* The owner must not attach to a rehabilitated port unasked. */
	nic.record.is_held = before->record.is_held || before->record.best == NET_LEVEL_UDP ||
			     (*before->record.refusal && !*nic.record.refusal);
	nic_save(n, &nic);
}

static void check_port(struct nics *n, struct host_check *c, struct port_check *p, bool has_vlan)
{
	struct xdp_wish wish = {.iface = p->port, .native = true, .has_vlan = has_vlan};
	struct xdp_prog *x = NULL;
	struct nic before;
	struct reason why;

	p->attach_down_ms = -1;
	if (!nic_load(n, p->port.index, &before)) {
		skip_port(p, "the interface is gone");
		return;
	}
	p->record = before.record;
	if (!before.link.is_up || clock_now_ms() >= c->trial.end_ms) {
		skip_port(p, before.link.is_up ? "the time ran out" : "it has no link");
		return;
	}
	wish.is_temporary = !before.link.xdp_id;
	if (nic_claim(n, &wish, true, &x, &why) ||
	    (has_vlan && port_strips_vlan(p->port.name, &why))) {
		skip_port(p, why.text);
	} else {
		p->attach_down_ms = before.link.xdp_id ? -1 : n->change.down_ms;
		p->record.best = before.link.xdp_id && x->state->mtu == p->port.mtu
					 ? x->state->best
					 : p->record.best;
		test_program(n, c, p, x);
	}
	store_verdict(n, p, p, x);
	if (x && before.link.xdp_id)
		x->state->released_ns = 0;
	restore_port(n, &before);
	xdp_prog_close(x);
}

/* The backup member of a bond gets no replies, so it takes the verdict on an identical NIC. */
static void share_verdict(struct nics *n, const struct host_check *c, struct port_check *p)
{
	const struct xdp_wish wish = {.iface = p->port};

	for (const struct port_check *o = c->port; o < c->port + c->n; o++) {
		struct xdp_prog *x = NULL;
		struct reason why;

		if (o->level[NET_LEVEL_XDP_COPY].verdict == TRIAL_UNTESTED ||
		    !nic_is_same_model(&o->record.identity, &p->record.identity))
			continue;
		(void)xdp_prog_attach(&x, &wish, NULL, &n->change, &why);
		store_verdict(n, p, o, x);
		xdp_prog_close(x);
		nics_tell(n, "%s takes the verdict on %s, which has the same driver and firmware",
			  p->port.name, o->port.name);
		return;
	}
}

static void check_ports(struct nics *n, struct host_check *c, const struct iface *top)
{
	struct ports below;

	ports_find(&below, top, true);
	for (unsigned i = 0; i < below.n && c->n < PORTS_MAX; i++) {
		if (c->is_short && !has_node_program(below.port[i].index))
			continue;
		c->port[c->n].port = below.port[i];
		check_port(n, c, &c->port[c->n++], below.vlan);
	}
}

int host_check_run(struct nics *n, struct host_check *c)
{
	struct reason why;
	int err = nics_lock(n);

	c->trial.queues_max = c->is_short ? SHORT_QUEUES : XBD_QUEUES_MAX;
	if (err)
		return err;
	err = trial_open(&c->trial, &why);
	if (err)
		SET_WHY(n->why, err, "%s", why.text);
	for (unsigned i = 0; !err && i < c->trial.tops.n; i++)
		check_ports(n, c, &c->trial.tops.at[i]);
	for (struct port_check *p = c->port; p < c->port + c->n; p++)
		if (p->level[NET_LEVEL_XDP_COPY].verdict == TRIAL_UNTESTED && !p->record.best)
			share_verdict(n, c, p);
	trial_close(&c->trial);
	nics_unlock(n);
	return err;
}
