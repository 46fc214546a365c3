/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/nic_record.h"

#include <stdio.h>
#include <string.h>

#include "sys/net/af_xdp/xdp_health.h"
#include "sys/net/trial/trial.h"

bool nic_is_same_model(const struct nic_identity *a, const struct nic_identity *b)
{
	return a->mtu == b->mtu && !strcmp(a->driver, b->driver) &&
	       !strcmp(a->firmware, b->firmware) && !strcmp(a->kernel, b->kernel);
}

static void judge_crash(struct nic_record *r)
{
	bool was_zerocopy = r->trying == NET_LEVEL_XDP_ZEROCOPY;
	uint32_t below = was_zerocopy ? NET_LEVEL_XDP_COPY : NET_LEVEL_UDP;

	if (r->trying == NET_LEVEL_UDP || r->best >= below)
		return;
	r->best = below;
	r->checked = XBD_UNCHECKED;
	snprintf(r->evidence, sizeof(r->evidence),
		 "the host crashed or lost power before %s had run for a minute",
		 was_zerocopy ? "zero-copy mode" : "XDP");
}

void nic_record_update(struct nic_record *r, const struct nic_identity *now, const char *boot,
		       unsigned index)
{
	if (strcmp(r->boot, boot) != 0) {
		judge_crash(r);
		r->trying = NET_LEVEL_UDP;
		r->attaches = 0;
		r->index = 0;
		snprintf(r->boot, sizeof(r->boot), "%s", boot);
	}
	if (r->index != index) {
		r->index = index;
		r->is_held = r->was_stripping = false;
	}
	if (!nic_is_same_model(&r->identity, now) || r->identity.queues != now->queues ||
	    r->identity.has_lro != now->has_lro) {
		r->refusal[0] = 0;
		r->must_strip = false;
	}
	r->identity.queues = now->queues;
	r->identity.has_lro = now->has_lro;
	if (nic_is_same_model(&r->identity, now))
		return;
	r->identity = *now;
	r->best = NET_LEVEL_XDP_ZEROCOPY;
	r->evidence[0] = 0;
	r->checked = XBD_UNCHECKED;
	r->proven = r->trying = NET_LEVEL_UDP;
}

void nic_record_judge(struct nic_record *r, const struct trial_result *zerocopy,
		      const struct trial_result *copy)
{
	const struct trial_result *failed = copy->verdict == TRIAL_FAILED ? copy : zerocopy;

	if (failed->verdict == TRIAL_FAILED) {
		r->best = failed == copy ? NET_LEVEL_UDP : NET_LEVEL_XDP_COPY;
		r->checked = XBD_UNCHECKED;
		memcpy(r->evidence, failed->why, sizeof(r->evidence));
		return;
	}
	if (copy->verdict != TRIAL_PASSED)
		return;
	if (zerocopy->verdict == TRIAL_PASSED)
		r->checked = XBD_CHECK_PASSED;
	else if (zerocopy->verdict == TRIAL_UNSUPPORTED)
		r->checked = XBD_CHECK_UNSUPPORTED;
	if (zerocopy->verdict == TRIAL_PASSED || r->best == NET_LEVEL_UDP) {
		r->best = NET_LEVEL_XDP_ZEROCOPY;
		r->evidence[0] = 0;
	}
}

enum net_level nic_record_level(const struct nic_record *r)
{
	return r->best || r->checked == XBD_CHECK_PASSED ? (enum net_level)r->best
							 : NET_LEVEL_XDP_COPY;
}

void nic_record_try(struct nic_record *r, enum net_level level)
{
	r->trying = level < r->proven ? level : NET_LEVEL_UDP;
}

bool nic_record_change(struct nic_record *r, bool is_requested, uint64_t now_ns)
{
	uint32_t before;

	if (!is_requested && r->is_held)
		return false;
	r->is_held = true;
	if (is_requested) {
		r->attaches = 0;
		return true;
	}
	/* A driver that crashes at each attach comes back as a new interface. */
	before = r->attaches;
	return !is_third_strike(&r->attaches, &r->attaches_ns, now_ns) || before < 3;
}

void nic_record_publish(const struct nic_record *r, struct xbd_port *state)
{
	memcpy(state->evidence, r->evidence, sizeof(state->evidence));
	state->best = r->best;
	state->checked = r->checked;
	state->mtu = r->identity.mtu;
}

bool nic_record_collect(struct nic_record *r, const struct xbd_port *state)
{
	if (state->mtu != r->identity.mtu || state->best > NET_LEVEL_UDP ||
	    (state->best == r->best && state->checked == r->checked))
		return false;
	r->best = state->best;
	r->checked = state->checked;
	snprintf(r->evidence, sizeof(r->evidence), "%.159s", state->evidence);
	return true;
}
