# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench commands: status, volume list and create with many volumes and a node cut off.

Usage: scripts/bench commands [--volumes N] [--snapshots N] [--records LIST] [--rounds N] [--json]      (needs root)

  --volumes N     volumes, on five nodes (default: 1000)
  --snapshots N   snapshots of each volume (default: 1)
  --records LIST  metadata backends (default: file,etcd)
  --rounds N      runs of each command (default: 5)
  --json          print JSON instead of a table

The command's CPU time depends little on background load. Each wait for the node that is cut off adds 0.45 s.
"""
import json
import resource
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from bench_lab import Lab, Options, Row, Summary, machine_text, run, summary


class Cluster(Lab):
    """A lab whose commands run without the overhead of scripts/lab."""

    def __init__(self, records: str, snapshots: int) -> None:
        super().__init__(records[0], records, "udp", 9000, nodes=5, size_mb=700, options=["--records", records])
        self.snapshots = snapshots

    def xbd(self, line: str) -> None:
        run("nsenter", f"--net=/run/netns/xbdlab-{self.name}-export", f"{self.build()}/user/cmd/xbd",
            "--config", f"/run/xbd-lab/{self.name}/xbd.conf", *line.split())

    def add_volume(self, n: int) -> None:
        self.xbd(f"volume create v{n} --size 1M --thin")
        for k in range(self.snapshots):
            self.xbd(f"snapshot create v{n}@s{k}")

    def measure(self, line: str) -> Row:
        start, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
        self.xbd(line)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return {"seconds": time.monotonic() - start, "cpu": after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime}

    def measure_all(self, state: str, rounds: int) -> dict[str, Summary]:
        lines = {"status": "status", "list": "volume list", "create": f"volume create {state}{{}} --size 1M --thin"}
        return {f"{self.label} {state} {name}": summary([self.measure(line.format(n)) for n in range(rounds)])
                for name, line in lines.items()}


def main(arguments: list[str]) -> None:
    p = Options(__doc__)
    p.add_argument("--volumes", type=int, default=1000)
    p.add_argument("--snapshots", type=int, default=1)
    p.add_argument("--records", default="file,etcd")
    p.add_argument("--rounds", type=int, default=5)
    options = p.read(arguments)
    rows: dict[str, Summary] = {}
    for records in options.records.split(","):
        print(f"bench: creating {options.volumes} volumes in {records}", file=sys.stderr)
        lab = Cluster(records, options.snapshots)
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lab.add_volume, range(options.volumes)))
        rows |= lab.measure_all("up", options.rounds)
        lab.run("cut", "3")
        rows |= lab.measure_all("cut", options.rounds)
        Lab.all_down()
    if options.json:
        print(json.dumps({"machine": machine_text(), "volumes": options.volumes, "cases": rows}, indent=1))
        return
    print(f"{machine_text()}; seconds, in {options.rounds} rounds\n{'case':16} {'median':>7} {'max':>7} {'CPU':>7}")
    for label, row in rows.items():
        print(f"{label:16} {row['seconds']['median']:7.2f} {row['seconds']['max']:7.2f} {row['cpu']['median']:7.2f}")
