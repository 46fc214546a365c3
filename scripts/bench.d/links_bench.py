# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench --links: workloads on links that behave like real ones, in turns with other commits."""
import argparse
import json
import os
import sys
from typing import Any, NamedTuple

from bench_lab import BUILD, TREE, Lab, Row, Target, fio, machine_text, run, summary
from compare_bench import Measure, build_commit, paired_ratios


class Profile(NamedTuple):
    mtu: int
    options: str = ""  # of `scripts/lab links`
    lost_permille: int = 0


PROFILES = {
    "veth": Profile(9000),
    "frames": Profile(1500, "--single-frames"),
    "jumbo": Profile(9000, "--single-frames"),
    "1g": Profile(1500, "--link-rate 1gbit --link-buffer 512K"),
    "shallow": Profile(1500, "--link-rate 1gbit --link-buffer 48K"),
    "lossy": Profile(1500, "--link-rate 1gbit --link-buffer 512K", 1),
}


class Linked(Target):
    """A filled volume in a lab with the links of a profile."""

    def __init__(self, options: argparse.Namespace, profile: Profile, transport: str, label: str, tree: str) -> None:
        self.lab = Lab(f"link{len(Lab.running)}", label, transport, profile.mtu, options.nodes, options.backing,
                       tree=tree, replicas=options.replicas)
        fio(self.lab, "write", "128k", 8)
        if options.library:
            self.lab.run("kill", "export")
        super().__init__(f"{label}, {transport}", self.lab.library_words() if options.library else self.lab.fio_words)
        if profile.options:
            self.lab.run("links", *profile.options.split())
        if profile.lost_permille:
            self.lose(profile.lost_permille)
        for node in range(options.nodes - options.dead + 1, options.nodes + 1):
            self.lab.run("kill", str(node))

    def on(self, host: str, *command: str) -> str:
        return run("nsenter", f"--net=/run/netns/xbdlab-{self.lab.name}-{host}", *command)

    def lose(self, permille: int) -> None:
        """Unlike `lab loss`, this copies no packet: at these rates the CPUs would be the limit."""
        for host in self.lab.pids:  # single frames are to be lost, not whole sends
            self.on(host, "ethtool", "-K", "xbd0", "tso", "off", "tx-udp-segmentation", "off")
            self.on("switch", "ethtool", "-K", f"port-{host}", "gro", "off")
        self.on("switch", "nft", "table bridge loss { chain forward { type filter hook forward priority 0; "
                f"numgen random mod 1000 < {permille} drop; }}; }}")

    def switch_counters(self) -> tuple[int, int]:
        """Packets that the limited ports have sent, and that they have dropped for lack of buffer."""
        ports = [q for q in json.loads(self.on("switch", "tc", "-s", "-j", "qdisc", "show")) if q["kind"] == "tbf"]
        return sum(q["packets"] for q in ports), sum(q["drops"] for q in ports)

    def measure(self, measure: Measure, workload: str, seconds: int) -> Row:
        before = self.switch_counters()
        row = measure(self, workload, seconds)
        sent, dropped = (b - a for a, b in zip(before, self.switch_counters(), strict=True))
        return row | {"mb_s": row["mib_s"] * 2**20 / 1e6, "dropped_percent": 100 * dropped / max(sent + dropped, 1)}


def fio_source() -> str:
    """The source of fio that this tree's engine is built with."""
    settings = json.loads(run("meson", "introspect", "--buildoptions", BUILD))
    return str(next(s["value"] for s in settings if s["name"] == "fio"))


def measure_workload(options: argparse.Namespace, groups: list[list[Linked]], measure: Measure,
                     workload: str) -> dict[str, Any]:
    """Each group has one transport; its first target is this tree."""
    targets = [t for group in groups for t in group]
    rows: dict[str, list[Row]] = {t.label: [] for t in targets}
    for n in range(options.rounds):
        for t in targets[n % len(targets):] + targets[:n % len(targets)]:
            rows[t.label].append(t.measure(measure, workload, options.seconds))
    return {"workload": workload, "figures": {label: summary(r) for label, r in rows.items()},
            "ratios": {other.label: paired_ratios(rows[ours.label], rows[other.label])
                       for ours, *others in groups for other in others}}


def print_result(result: dict[str, Any]) -> None:
    for label, figures in result["figures"].items():
        v = {k: m["median"] for k, m in figures.items()}
        spread = f"{figures['mb_s']['min']:.0f}..{figures['mb_s']['max']:.0f}"
        ratio = result["ratios"].get(label, {}).get("iops")
        print(f"{result['links']:8}{result['workload']:18}{label:16}{v['iops']:8.0f}{v['mb_s']:6.0f}{spread:>11}"
              f"{v['p50_us']:8.0f}{v['p99_us']:8.0f}{v['machine_us_op']:8.1f}{v['dropped_percent']:8.1f}"
              + (f"  {ratio['median']:.2f} ({ratio['min']:.2f}..{ratio['max']:.2f})" if ratio else ""), flush=True)


def bench(options: argparse.Namespace, measure: Measure) -> None:
    if "XBD_BUILD" not in os.environ:
        run(os.path.join(TREE, "scripts", "build"))
    trees = {"this tree": TREE} | {c: build_commit(c, fio_source() if options.library else "") for c in options.against}
    setup = {"machine": machine_text(), "rounds": options.rounds, "seconds": options.seconds, "nodes": options.nodes,
             "replicas": options.replicas, "dead": options.dead, "client": "libxbd" if options.library else "NBD"}
    if not options.json:
        print("{machine}; {client}, {replicas} replicas on {nodes} nodes, {dead} dead; "
              "medians of {rounds} rounds of {seconds} s".format(**setup))
        print(f"{'links':8}{'workload':34}{'IOPS':>8}{'MB/s':>6}{'spread':>11}{'p50 us':>8}{'p99 us':>8}{'CPU us':>8}"
              f"{'drop %':>8}" + "  IOPS ratio of this tree to these" * bool(options.against))
    results = []
    for name in options.links:
        print(f"bench: starting labs with links {name}", file=sys.stderr)
        groups = [[Linked(options, PROFILES[name], transport, label, tree) for label, tree in trees.items()]
                  for transport in options.transport.split(",")]
        for workload in options.workload:
            results.append({"links": name} | measure_workload(options, groups, measure, workload))
            if not options.json:
                print_result(results[-1])
        Lab.all_down()
    if options.json:
        print(json.dumps(setup | {"results": results}, indent=1))
