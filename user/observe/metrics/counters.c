/* SPDX-License-Identifier: BSD-2-Clause */
/* What the daemons count, and how long operations take. */
#include "control/query/daemons.h"
#include "control/query/workers.h"
#include "base/json_text.h"
#include "observe/metrics/parts.h"
#include "observe/metrics/tables.h"

const struct labels *labels_of_daemon(struct labels *l, const struct report *r)
{
	labels_add(l, NULL, r->export ? "volume" : "node", r->name);
	return l;
}

/* A worker's counters appear once, under its name. NULL = an earlier report has had them. */
static const struct labels *label_section(struct labels *l, const struct reports *daemons,
					  const struct report *r, const char *section)
{
	char socket[24];

	if (!daemon_shares_counters(r, section))
		return labels_of_daemon(l, r);
	if (daemons_find_sharer(daemons, r, section) != r)
		return NULL;
	labels_add(l, NULL, "worker", get_text(r->reply, "worker"));
	snprintf(socket, sizeof(socket), "%lld", daemon_number(r->reply, "socket"));
	if (!strcmp(section, "net"))
		labels_add(l, l, "socket", socket);
	return l;
}

static void print_values(struct family *m, const struct reports *daemons, const char *section,
			 const char *key)
{
	FOR_EACH (r, *daemons) {
		const json_t *v = json_object_get(json_object_get(r->reply, section), key);
		struct labels l;

		if (v && label_section(&l, daemons, r, section))
			family_sample(m, "", &l, (double)json_integer_value(v));
	}
}

static void print_row(FILE *f, const struct reports *daemons, const struct counter_section *s,
		      const struct counter_row *row)
{
	char name[80], help[256];
	struct family m;

	snprintf(name, sizeof(name), "%s_%s_total", s->name, row->key);
	snprintf(help, sizeof(help), "%s: %s", s->title, row->text);
	family_begin(&m, f, "counter", name, help);
	print_values(&m, daemons, s->key, row->key);
}

/* Counters of one kind, told apart by a label. */
struct results {
	const char *name, *help, *label;
	const char *key; /* in the section `net` */
	const struct counter_row *rows;
};

static void print_results(FILE *f, const struct reports *daemons, const struct results *r)
{
	struct labels all, one;
	struct family m;

	family_begin(&m, f, "counter", r->name, r->help);
	FOR_EACH (d, *daemons) {
		const json_t *net = json_object_get(d->reply, "net");
		const json_t *counts = json_object_get(net, r->key);

		if (!counts || !label_section(&all, daemons, d, "net"))
			continue;
		for (const struct counter_row *row = r->rows; row->key; row++) {
			const json_t *v = json_object_get(counts, row->key);

			labels_add(&one, &all, r->label, row->key);
			if (v)
				family_sample(&m, "", &one, (double)json_integer_value(v));
		}
	}
}

void metrics_print_counters(FILE *f, const struct reports *daemons)
{
	const struct results results[] = {
		{"packets_total", "packets received, by verdict (\"xbd stats\")", "verdict",
		 "verdict", counter_verdicts},
		{"xdp_packets_total", "packets seen by the XDP program, by verdict", "verdict",
		 "verdict_xdp", counter_verdicts},
		{"fold_packets_total", "ACKs seen by the aggregation program, by result", "result",
		 "fold", counter_fold},
		{"fan_out_packets_total", "writes seen by the fan-out program, by result", "result",
		 "fan_out", counter_fan_out},
	};
	struct family m;

	family_begin(&m, f, "gauge", "coordinator_memory_bytes", "memory of the coordinator");
	print_values(&m, daemons, "co", "mem_bytes");
	for (const struct counter_section *s = counter_sections; s->key; s++)
		for (const struct counter_row *row = s->rows; row->key; row++)
			print_row(f, daemons, s, row);
	for (size_t i = 0; i < sizeof(results) / sizeof(results[0]); i++)
		print_results(f, daemons, &results[i]);
}

static void print_histogram(struct family *m, const struct labels *l, const json_t *bounds,
			    const json_t *o)
{
	const json_t *counts = json_object_get(o, "counts"), *v;
	double all = 0;
	size_t i;

	json_array_foreach(counts, i, v)
	{
		const json_t *bound = json_array_get(bounds, i);
		struct labels le;
		char text[32] = "+Inf";

		if (bound)
			snprintf(text, sizeof(text), "%g", (double)json_integer_value(bound) / 1e9);
		all += (double)json_integer_value(v);
		labels_add(&le, l, "le", text);
		family_sample(m, "_bucket", &le, all);
	}
	family_sample(m, "_sum", l, (double)daemon_number(o, "sum_ns") / 1e9);
	family_sample(m, "_count", l, all);
}

void metrics_print_latency(FILE *f, const struct reports *daemons)
{
	const json_t *o;
	struct family m;
	size_t k;

	family_begin(&m, f, "histogram", "latency_seconds",
		     "time of operations by stage; whole: from the client's command until its "
		     "reply is sent; replicas: the part until enough replicas have replied; "
		     "disk: of a node's requests to its disk");
	FOR_EACH (d, *daemons) {
		const json_t *latency = json_object_get(d->reply, "latency");
		const json_t *bounds = json_object_get(latency, "bounds_ns");

		json_array_foreach(json_object_get(latency, "of"), k, o)
		{
			struct labels l;

			labels_add(&l, DAEMON_LABELS(d), "operation", get_text(o, "operation"));
			labels_add(&l, &l, "stage", get_text(o, "stage"));
			print_histogram(&m, &l, bounds, o);
		}
	}
}
