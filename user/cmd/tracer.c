/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/trace.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <dirent.h>
#include <linux/bpf.h>
#include <stdlib.h>
#include <unistd.h>

#include "sys/io/file.h"
#include "sys/net/attach/rights.h"
#include "trace.skel.h"

#define PROBES_MAX 8u
#define POINTS	   5u
#define LINKS_MAX  (XBD_TRACE_DAEMONS * PROBES_MAX + POINTS)

struct tracer {
	struct cluster *cl; /* for errors */
	struct trace_bpf *skel;
	struct bpf_link *link[LINKS_MAX];
	pid_t pid[XBD_TRACE_DAEMONS];
	unsigned nlinks, ndaemons, nrings;
	bool export, xdp; /* the kernel's tracepoints for these are in use */
	struct xbd_trace_hist *cpus;
	int ncpus;
};

/* Which program goes to which probe (user/base/probe.h). */
struct probe {
	struct bpf_program *prog;
	const char *name;
};

int tracer_open(struct tracer **out, struct cluster *cl)
{
	struct tracer *t;
	int err;

	if (access("/sys/kernel/btf/vmlinux", R_OK))
		return cluster_fail(
			cl, -ENOSYS,
			"this kernel has no BTF (/sys/kernel/btf/vmlinux): tracing needs "
			"CONFIG_DEBUG_INFO_BTF");
	if (access("/sys/bus/event_source/devices/uprobe/type", R_OK))
		return cluster_fail(
			cl, -ENOSYS,
			"this kernel has no uprobes: tracing needs CONFIG_UPROBE_EVENTS and a "
			"mounted /sys");
	t = calloc(1, sizeof(*t));
	if (!t)
		return cluster_fail(cl, -ENOMEM, "%s", xbd_strerror(-ENOMEM));
	t->cl = cl;
	bpf_be_silent();
	t->ncpus = libbpf_num_possible_cpus();
	t->cpus = t->ncpus > 0 ? calloc((size_t)t->ncpus, sizeof(*t->cpus)) : NULL;
	t->skel = t->cpus ? trace_bpf__open_and_load() : NULL;
	if (!t->skel) {
		struct reason reason;

		err = bpf_load_failed(errno ? -errno : -ENOMEM, "the tracing programs", &reason);
		tracer_close(t);
		return cluster_fail(cl, err, "%s", reason.text);
	}
	*out = t;
	return 0;
}

void tracer_close(struct tracer *t)
{
	if (!t)
		return;
	while (t->nlinks)
		bpf_link__destroy(t->link[--t->nlinks]);
	trace_bpf__destroy(t->skel);
	free(t->cpus);
	free(t);
}

/* Without one of these the stages that it tells of are part of those before. */
static void attach_point(struct tracer *t, struct bpf_program *prog, const char *name)
{
	struct bpf_link *link = bpf_program__attach_raw_tracepoint(prog, name);

	if (link)
		t->link[t->nlinks++] = link;
}

static int attach_probes(struct tracer *t, pid_t pid, const struct probe *p)
{
	const char *exe = FORMAT("/proc/%d/exe", pid);

	for (; p->name; p++) {
		LIBBPF_OPTS(bpf_usdt_opts, opts, .usdt_cookie = t->ndaemons);
		struct bpf_link *link =
			bpf_program__attach_usdt(p->prog, pid, exe, "xbd", p->name, &opts);

		if (!link && errno == ENOENT)
			return cluster_fail(
				t->cl, -ENOENT,
				"process %d has no probe \"%s\": it runs another version of xbd, "
				"or one that was built with -Dprobes=false",
				pid, p->name);
		if (!link)
			return cluster_fail(t->cl, system_error(-errno),
					    "cannot attach to process %d: %s", pid,
					    xbd_strerror(-errno));
		t->link[t->nlinks++] = link;
	}
	return 0;
}

static int attach_export(struct tracer *t, const struct tracer_daemon *d)
{
	const struct probe probes[] = {
		{t->skel->progs.nbd_received, "nbd_received"},
		{t->skel->progs.nbd_request, "nbd_request"},
		{t->skel->progs.nbd_outcome, "nbd_outcome"},
		{t->skel->progs.nbd_replied, "nbd_replied"},
		{t->skel->progs.export_leave, "net_leave"},
		{t->skel->progs.export_send, "net_send"},
		{NULL},
	};

	if (!t->export)
		attach_point(t, t->skel->progs.task_add, "io_uring_task_add");
	t->export = true;
	return attach_probes(t, d->pid, probes);
}

static int attach_node(struct tracer *t, const struct tracer_daemon *d)
{
	const struct probe probes[] = {
		{t->skel->progs.node_packet, "net_packet"},
		{t->skel->progs.node_send, "net_send"},
		{t->skel->progs.disk_end, "disk_end"},
		{NULL},
	};

	if (d->queues && !t->xdp) {
		attach_point(t, t->skel->progs.softirq_entry, "softirq_entry");
		attach_point(t, t->skel->progs.softirq_exit, "softirq_exit");
		attach_point(t, t->skel->progs.napi_poll, "napi_poll");
		attach_point(t, t->skel->progs.xdp_redirect, "xdp_redirect");
		t->xdp = true;
	}
	return attach_probes(t, d->pid, probes);
}

/* Id of the map by which a process steers packets to its AF_XDP sockets; 0 = there is none. */
static __u32 xskmap_of(pid_t pid)
{
	DIR *dir = opendir(FORMAT("/proc/%d/fdinfo", pid));
	char line[128];
	struct dirent *e;
	__u32 found = 0;

	while (dir && !found && (e = readdir(dir))) {
		unsigned type = 0, id = 0;
		FILE *f = fopen(FORMAT("/proc/%d/fdinfo/%s", pid, e->d_name), "re");

		while (f && fgets(line, sizeof(line), f)) {
			(void)sscanf(line, "map_type: %u", &type);
			(void)sscanf(line, "map_id: %u", &id);
		}
		if (f)
			fclose(f);
		if (type == BPF_MAP_TYPE_XSKMAP)
			found = id;
	}
	if (dir)
		closedir(dir);
	return found;
}

static int add_shards(struct tracer *t, const struct tracer_daemon *d, unsigned number)
{
	int err = 0;

	for (size_t i = 0; i < d->nshards && !err; i++) {
		const __u64 key[] = {i, number};

		err = bpf_map__update_elem(t->skel->maps.shards, key, sizeof(key), &d->shards[i],
					   sizeof(d->shards[i]), BPF_ANY);
		err = err
			      ?: bpf_map__update_elem(t->skel->maps.needs, &d->shards[i],
						      sizeof(d->shards[i]), &d->need,
						      sizeof(d->need), BPF_ANY);
	}
	return err;
}

int tracer_add(struct tracer *t, const struct tracer_daemon *d)
{
	struct xbd_trace_daemon row = {.ring = t->nrings, .rings = d->queues};
	__u32 number = t->ndaemons, map = d->queues ? xskmap_of(d->pid) : 0;
	int err;

	for (unsigned i = 0; i < t->ndaemons; i++)
		if (t->pid[i] == d->pid) /* another volume of a worker */
			return add_shards(t, d, i);
	if (number == XBD_TRACE_DAEMONS)
		return cluster_fail(t->cl, -E2BIG,
				    "at most %u daemons can be traced at once: specify one by name",
				    XBD_TRACE_DAEMONS);
	if (row.rings > XBD_TRACE_RINGS - t->nrings)
		row.rings = XBD_TRACE_RINGS - t->nrings;
	err = bpf_map__update_elem(t->skel->maps.daemons, &number, sizeof(number), &row,
				   sizeof(row), BPF_ANY);
	err = err ?: add_shards(t, d, number);
	if (!err)
		err = (d->export ? attach_export : attach_node)(t, d);
	/* Last: from this entry on packets are noted, and the programs above remove the notes. */
	if (!err && map)
		err = bpf_map__update_elem(t->skel->maps.xskmaps, &map, sizeof(map), &number,
					   sizeof(number), BPF_ANY);
	t->nrings += row.rings;
	t->pid[t->ndaemons++] = d->pid;
	return err;
}

int tracer_read(struct tracer *t, struct trace_hists *out)
{
	size_t size = (size_t)t->ncpus * sizeof(*t->cpus);

	memset(out, 0, sizeof(*out));
	for (__u32 key = 0; key < XBD_TRACE_WAYS * XBD_TRACE_STAGE_END; key++) {
		int err = bpf_map__lookup_elem(t->skel->maps.hists, &key, sizeof(key), t->cpus,
					       size, 0);

		if (err)
			return err;
		for (int i = 0; i < t->ncpus; i++)
			trace_hist_add(
				&out->of[key / XBD_TRACE_STAGE_END][key % XBD_TRACE_STAGE_END],
				&t->cpus[i]);
	}
	return 0;
}
