# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench path: the gain from each offload of the datapath.

Usage: scripts/bench path [--rounds N] [--seconds S] [--workload LIST] [--json]      (needs root)

Five labs run side by side, with interleaved runs; each adds one feature to the previous one:

  unicast    UDP sockets everywhere; the export process sends one packet per replica
  fan-out    the process sends one packet, and TC clones it
  fold       ... plus ACK aggregation in the kernel
  af-xdp     ... plus AF_XDP sockets on the storage nodes
  aead       ... plus encryption of all packets

Each network device receives in its own kernel thread (threaded NAPI), so the CPU time of a host is that of
its daemon plus that of its device's thread, regardless of who sent the packet. "export" and "node" are
these sums in microseconds per request; "node" is the mean of all nodes. The switch between the hosts is
not counted; it delivers plain frames, as a NIC does.

The JSON output also has these fractions: export_cpu_saved_4k_qd32 (fold against unicast),
node_cpu_saved_4k_qd32 (af-xdp against fold), auth_cost (share of the hosts' CPU time spent on
authentication tags), aead_cost (additional CPU time of all hosts, aead against af-xdp).
"""
import json
import os
import re
import subprocess
import sys

from bench_lab import BUILD, Lab, Options, Row, Summary, choose_names, fio, machine_text, summary

AGGREGATED = {"fold": True, "fold_xdp": True, "fan_out": True}
LEVELS: dict[str, tuple[str, str, str, dict[str, bool]]] = {  # name: transport of the nodes, of the exporting host, its settings; what must be in use there
    "unicast": ("udp", "udp", "", {"fold": False, "fan_out": False}),
    "fan-out": ("udp", "auto", 'fold = "off";', {"fold": False, "fan_out": True}),
    "fold": ("udp", "auto", 'fold = "xdp";', AGGREGATED),
    "af-xdp": ("xdp", "auto", 'fold = "xdp";', AGGREGATED),
    "aead": ("xdp", "auto", 'fold = "xdp";', AGGREGATED),
}
NODES = 3
WORKLOADS = {"4k_qd1": ("randwrite", "4k", 1), "4k_qd32": ("randwrite", "4k", 32),
             "128k_qd8": ("write", "128k", 8)}


Figures = dict[str, dict[str, Summary]]  # by workload and level


def napi_threads() -> list[str]:
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/comm", encoding="ascii", errors="replace") as f:
                name = f.read()
        except OSError:
            continue
        if re.match(r"napi/(xbd0|port-)", name):
            found.append(pid)
    return found


class Level(Lab):
    """A lab in which every host's receiving has threads of its own."""

    def __init__(self, name: str) -> None:
        nodes, export, settings, in_use = LEVELS[name]
        settings += f' transport = "{export}";'
        super().__init__(f"path{name.replace('-', '')}", name, nodes, 9000, export_set=settings,
                         level="aead" if name == "aead" else "mac")
        self.check(nodes, in_use)
        self.threads: dict[str, list[str]] = {}
        self.separate_all()

    def check(self, nodes: str, in_use: dict[str, bool]) -> None:
        """Daemons take the best way they can have: is it the one that this level is named for?"""
        status = json.loads(self.run("status", "--json"))
        net = status["export"]["net"]
        for way, wanted in in_use.items():
            if net[way] != wanted:
                sys.exit(f"bench: level {self.label}: {way} is {'not ' * wanted}in use on the exporting host: "
                         f"{net.get(way + '_why') or 'it should not be'}")
        for host in filter(str.isdigit, self.pids):
            mode = self.stats(host)["net"]["mode"]
            if mode.startswith("xdp-native") != (nodes != "udp"):
                sys.exit(f"bench: level {self.label}: node {host} uses datapath mode {mode}; \"xbd doctor\" shows why")

    def separate(self, host: str) -> None:
        """Threaded NAPI for the devices of a host; notes which threads are its."""
        namespace = f"xbdlab-{self.name}-{host}"
        before = napi_threads()
        subprocess.run(["ip", "netns", "exec", namespace, "sh", "-ec",
                        "for d in /sys/class/net/xbd0 /sys/class/net/port-*; do [ -e $d ] || continue; "
                        "ethtool -K ${d##*/} gro on tso off; echo 1 >$d/threaded; done"],
                       check=True, capture_output=True)
        self.threads[host] = [p for p in napi_threads() if p not in before]

    def separate_all(self) -> None:
        """... and a switch that hands over bare frames: only those are received by the devices' threads."""
        for host in [*self.pids, "switch"]:
            self.separate(host)
        subprocess.run(["nsenter", f"--net=/run/netns/xbdlab-{self.name}-switch",
                        os.path.join(BUILD, "tests/bpf/xbd-wire"),
                        *(f"port-{host}" for host in self.pids)], check=True)

    def host_cpu(self) -> Row:
        used = {"export": 0.0, "node": 0.0}
        for host, pid in self.pids.items():
            us = sum(self.process_us(p) for p in [str(pid), *self.threads[host]])
            if host == "export":
                used["export"] += us
            else:
                used["node"] += us / (len(self.pids) - 1)
        return used

    def host_calls(self) -> Row:
        """System calls and times asleep; packets."""
        sums: Row = {"export_calls": 0, "export_sleeps": 0, "node_calls": 0, "node_sleeps": 0, "tags": 0}
        for host in self.pids:
            s = self.stats(host)
            kind, share = ("export", 1) if host == "export" else ("node", 1 / (len(self.pids) - 1))
            sums[f"{kind}_calls"] += (s["loop"]["enters"] + s["net"]["tx_calls"]) * share
            sums[f"{kind}_sleeps"] += s["loop"]["sleeps"] * share
            # made for every packet sent, checked for every one received, twice where BPF does too
            sums["tags"] += s["net"]["tx_packets"] + s["net"]["rx_packets"] + s["net"]["rx_xsk"]
            sums["tags"] += sum(s["net"]["fold"].values())
        return sums


def difference(after: Row, before: Row, ops: int) -> Row:
    return {k: (v - before[k]) / ops for k, v in after.items()}


def measure(level: Level, workload: str, seconds: int) -> Row:
    cpu, calls = level.host_cpu(), level.host_calls()
    result = fio(level, *WORKLOADS[workload], seconds)
    ops = max(result["total_ios"], 1)
    row = {"iops": result["iops"]}
    for p in ("50", "99", "99.9"):
        row[f"p{p.replace('.', '')}_us"] = result["clat_ns"]["percentile"][f"{float(p):.6f}"] / 1000
    row.update({f"{k}_us_op": v for k, v in difference(level.host_cpu(), cpu, ops).items()})
    row.update({f"{k}_op": v for k, v in difference(level.host_calls(), calls, ops).items()})
    return row


def tag_ns() -> float:
    return float(subprocess.run([os.path.join(BUILD, "tests/bpf/tag-cost")], capture_output=True,
                                text=True, check=True).stdout)


def saved_share(figures: Figures, workload: str, key: str, new: str, old: str) -> float:
    return round(1 - figures[workload][new][key]["median"] / figures[workload][old][key]["median"], 3)


def all_hosts_us(figures: Figures, nodes: int, level: str) -> float:
    row = figures["4k_qd32"][level]
    return row["export_us_op"]["median"] + nodes * row["node_us_op"]["median"]


def conclude(figures: Figures, nodes: int, ns: float) -> Row:
    if "4k_qd32" not in figures:
        return {}
    best = {k: m["median"] for k, m in figures["4k_qd32"]["af-xdp"].items()}
    host_us = all_hosts_us(figures, nodes, "af-xdp")
    return {
        "export_cpu_saved_4k_qd32": saved_share(figures, "4k_qd32", "export_us_op", "fold", "unicast"),
        "node_cpu_saved_4k_qd32": saved_share(figures, "4k_qd32", "node_us_op", "af-xdp", "fold"),
        "auth_cost": round(best["tags_op"] * ns / 1000 / host_us, 3),
        "aead_cost": round(all_hosts_us(figures, nodes, "aead") / host_us - 1, 3),
    }


def print_table(figures: Figures) -> None:
    columns = [("iops", "IOPS", 8), ("p50_us", "p50 us", 9), ("p99_us", "p99 us", 9), ("p999_us", "p99.9", 9),
               ("export_us_op", "export", 8), ("node_us_op", "node", 8), ("export_calls_op", "calls", 7),
               ("export_sleeps_op", "sleeps", 8), ("node_calls_op", "node c.", 8), ("node_sleeps_op", "node s.", 8)]
    print(f"{'':12}" + "".join(f"{head:>{width}}" for _, head, width in columns) + "   spread of export, node")
    for workload, levels in figures.items():
        print(workload)
        for name, row in levels.items():
            digits = {"iops": 0, "p50_us": 0, "p99_us": 0, "p999_us": 0, "export_us_op": 1, "node_us_op": 1}
            e, n = row["export_us_op"], row["node_us_op"]
            print(f"  {name:10}" + "".join(f"{row[k]['median']:{w}.{digits.get(k, 2)}f}" for k, _, w in columns)
                  + f"   {e['min']:.1f}..{e['max']:.1f}, {n['min']:.1f}..{n['max']:.1f}")


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=int, default=3)
    p.add_argument("--workload", default=",".join(WORKLOADS))
    options = p.read(arguments)
    workloads = choose_names("workload", options.workload, WORKLOADS)
    levels = [Level(name) for name in LEVELS]
    for level in levels:
        fio(level, "write", "128k", 8)
    rows: dict[str, dict[str, list[Row]]] = {
        w: {level.label: [] for level in levels} for w in workloads}
    for n in range(options.rounds):
        print(f"bench: round {n + 1} of {options.rounds}", file=sys.stderr)
        for workload in rows:
            for level in levels[n % len(levels):] + levels[:n % len(levels)]:
                rows[workload][level.label].append(measure(level, workload, options.seconds))
    figures = {w: {name: summary(r) for name, r in of.items()} for w, of in rows.items()}
    found = conclude(figures, NODES, tag_ns())
    if options.json:
        print(json.dumps({"machine": machine_text(), "rounds": options.rounds, "seconds": options.seconds,
                          **found, "figures": figures}, indent=1))
        return
    print(f"{machine_text()}; {NODES} nodes, medians of {options.rounds} rounds of {options.seconds} s")
    print_table(figures)
    for key, share in found.items():
        print(f"{key}: {share * 100:.1f} %")
