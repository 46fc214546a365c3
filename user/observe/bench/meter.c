/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/bench/meter.h"

#include <string.h>

#include "base/time.h"
#include "control/query/ask.h"
#include "sys/net/net.h"

#define COVERAGE_MIN 0.25

static void add_sample(struct meter *m, const struct xbd_info *info)
{
	if (!(info->flags & XBD_INFO_LOAD)) /* its store has failed */
		return;
	if (m->boot != info->boot)
		*m = (struct meter){.boot = info->boot};
	memcpy(&m->last, (const char *)info + XBD_LOAD_AT, sizeof(m->last));
	m->last_ms = info->alive_ms;
	m->disk_busy += !!(m->last.flags & XBD_LOAD_DISK_BUSY);
	if (m->samples++)
		return;
	m->first = m->last;
	m->first_ms = m->last_ms;
}

int meter_sample(struct cluster *cl, const struct scratch *s, struct meter *meters)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	size_t at[WIRE_CALLS_MAX];

	for (size_t next = 0; next < s->nodes.n;) {
		unsigned n = 0;

		for (; next < s->nodes.n && n < WIRE_CALLS_MAX; next++) {
			calls[n] = node_info_call(&s->nodes.node[next], 0);
			calls[n].send.ver2 = XBD_INFO_LOAD;
			at[n] = next;
			n += !s->use[next].skipped;
		}
		ask_quickly(cl, calls, n);
		for (unsigned i = 0; i < n; i++) {
			const struct meta_node *node = &s->nodes.node[at[i]];

			if (calls[i].err || !uuid_equal(&calls[i].info.store, &node->store))
				continue;
			if (!scratch_headroom(cl, &calls[i].info))
				return cluster_fail(cl, -ENOSPC,
						    "stopped, because node %s is nearly full",
						    node->name);
			add_sample(&meters[at[i]], &calls[i].info);
		}
	}
	return 0;
}

void meter_read(const struct meter *m, double seconds, struct limit_node *out)
{
	const struct xbd_load *a = &m->first, *b = &m->last;
	double ns = (double)((m->last_ms - m->first_ms) * NS_MS);

	if (ns <= COVERAGE_MIN * seconds * NS_S)
		return;
	out->has_load = true;
	out->cpu = (struct limit_cpu){.run = (double)(b->cpu_ns - a->cpu_ns) / ns,
				      .wait = (double)(b->cpu_wait_ns - a->cpu_wait_ns) / ns,
				      .polls = b->flags & XBD_LOAD_POLLS};
	out->disk_busy = (double)m->disk_busy / m->samples;
	if (b->disk_ops > a->disk_ops)
		out->disk_ns = (b->disk_ns - a->disk_ns) / (b->disk_ops - a->disk_ops);
	else /* idle or hung */
		out->disk_ns = (uint64_t)(out->disk_busy * ns);
	out->rx_rate = (double)(b->rx_bytes - a->rx_bytes) * NS_S / ns;
	out->tx_rate = (double)(b->tx_bytes - a->tx_bytes) * NS_S / ns;
}

const char *meter_datapath(const struct meter *m)
{
	static const char *const texts[] = {
#define X(name, text) text,
		NET_LEVELS(X)
#undef X
	};

	return m->samples && m->last.datapath <= NET_LEVEL_UDP ? texts[m->last.datapath] : NULL;
}
