/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/trace.h"

#include "base/json_text.h"
#include "control/query/daemons.h"

static const char *const way_names[] = {[XBD_TRACE_READ] = "reads", [XBD_TRACE_WRITE] = "writes"};
static const char *const place_names[] = {
	[TRACE_EXPORT] = "exporting host", [TRACE_NETWORK] = "network", [TRACE_NODE] = "node",
	[TRACE_DISK] = "its disk",	   [TRACE_WHOLE] = "all",
};

/* Stages that cannot be seen from here, and why. */
struct blind {
	const char *stages, *why;
};

static unsigned blind_spots(const struct trace_view *v, struct blind out[3])
{
	unsigned n = 0;

	if (!v->exports)
		out[n++] = (struct blind){"receive, send, wire, ack, reply, whole",
					  "no export is traced on this host: also run xbd trace on "
					  "the exporting host"};
	if (!v->nodes)
		out[n++] = (struct blind){"wire, xdp, wake-up, store, disk, ack",
					  "no storage node is traced on this host: \"away\" is the "
					  "sum of these stages; also run xbd trace on a node"};
	if (v->udp_nodes)
		out[n++] = (struct blind){v->udp_nodes == v->nodes ? "xdp, wake-up"
								   : "xdp, wake-up of some nodes",
					  "the node uses UDP sockets, so \"wire\" includes both "
					  "stages; see \"xbd doctor\" for the reason"};
	return n;
}

static void print_stage(struct out *o, const struct xbd_trace_hist *h, unsigned stage, __u64 sum)
{
	const struct trace_stage *s = &trace_stages[stage];
	bool is_part = s->place == TRACE_DISK; /* of the stage above it */

	OUT_ROW(o, FORMAT("%s%s", is_part ? "  " : "", s->name), NUMBER(h->count),
		TIME_TEXT(trace_hist_mean(h)), TIME_TEXT(trace_hist_part(h, 500)),
		TIME_TEXT(trace_hist_part(h, 990)), TIME_TEXT(trace_hist_part(h, 999)),
		TIME_TEXT(h->max),
		is_part || !sum ? "" : FORMAT("%.0f%%", 100.0 * (double)h->sum / (double)sum),
		place_names[s->place]);
}

static void print_way(const struct trace_view *v, enum xbd_trace_way way)
{
	const struct xbd_trace_hist *h = v->hists.of[way];
	unsigned long long n = trace_operations(h);
	struct out *o = OUT_NEW("stage", ">count", ">mean", ">p50", ">p99", ">p99.9", ">max",
				">share", "where");

	if (n)
		printf("\n%s: %llu, %.0f per second\n", way_names[way], n,
		       v->seconds > 0 ? (double)n / v->seconds : 0);
	else
		printf("\n%s: none\n", way_names[way]);
	for (unsigned s = 0; s < XBD_TRACE_STAGE_END; s++)
		if (h[s].count)
			print_stage(o, &h[s], s, trace_parts_sum(h));
	out_print(o);
}

void trace_title(const struct trace_view *v, char *text, size_t size)
{
	text[0] = 0;
	for (size_t i = 0; i < json_array_size(v->daemons); i++)
		out_append(text, size, ", ", "%s", get_text(json_array_get(v->daemons, i), "name"));
	out_append(text, size, "", ": %.0f s", v->seconds);
}

void trace_print(const struct trace_view *v)
{
	struct blind blind[3];
	char title[256];

	trace_title(v, title, sizeof(title));
	puts(title);
	for (unsigned w = XBD_TRACE_WAYS; w-- > 0;)
		if (v->way[w])
			print_way(v, w);
	for (unsigned i = 0, n = blind_spots(v, blind); i < n; i++)
		printf("%snot seen: %s: %s\n", i ? "" : "\n", blind[i].stages, blind[i].why);
}

static json_t *stage_json(const struct xbd_trace_hist *h, unsigned stage)
{
	const struct trace_stage *s = &trace_stages[stage];

	return json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "stage", s->name, "where",
			 place_names[s->place], "text", s->text, "count", (json_int_t)h->count,
			 "mean_ns", (json_int_t)trace_hist_mean(h), "p50_ns",
			 (json_int_t)trace_hist_part(h, 500), "p99_ns",
			 (json_int_t)trace_hist_part(h, 990), "p999_ns",
			 (json_int_t)trace_hist_part(h, 999), "max_ns", (json_int_t)h->max);
}

json_t *trace_json(const struct trace_view *v)
{
	json_t *o = json_pack("{s:f, s:O, s:[]}", "seconds", v->seconds, "daemons", v->daemons,
			      "not_seen");
	struct blind blind[3];

	for (unsigned i = 0, n = blind_spots(v, blind); i < n; i++)
		PACK_ITEM(json_object_get(o, "not_seen"), "{s:s, s:s}", "stages", blind[i].stages,
			  "why", blind[i].why);
	for (unsigned w = 0; w < XBD_TRACE_WAYS; w++) {
		json_t *stages = json_array();

		for (unsigned s = 0; s < XBD_TRACE_STAGE_END; s++)
			if (v->hists.of[w][s].count)
				json_array_append_new(stages, stage_json(&v->hists.of[w][s], s));
		if (v->way[w])
			json_object_set(o, way_names[w], stages);
		json_decref(stages);
	}
	return o;
}
