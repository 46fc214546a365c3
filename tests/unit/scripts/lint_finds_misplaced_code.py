#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Each rule of scripts/lint that depends on a path reports code that breaks it in a file that exists."""
import runpy
from pathlib import Path
from types import SimpleNamespace

lint = SimpleNamespace(**runpy.run_path(str(Path(__file__).resolve().parents[3] / "scripts/lint")))
FILES = lint.sources()
CASES = [  # file below user/, code, finding
    ("engine/health/finding.c", '#include "sys/io/clock.h"', "engine is below sys"),
    ("volume/volume.c", '#include "observe/trace/hist.h"', "volume is below observe"),
    ("sys/io/disk.c", "#include <ops/op.h>", "sys is below ops"),
    ("engine/store/journal/failure.c", '#include "engine/replica/replica.h"', "engine/store may not include"),
    ("engine/store/store.c", '#include "../replica/replica.h"', "engine/store may not include"),
    ("engine/store/store.c", "#include <unistd.h>", "is pure"),
    ("engine/store/store.c", "#include <sys/uio.h>", None),
    ("engine/health/finding.c", "#include <unistd.h>", "does no I/O"),
    ("volume/handover.c", "#include <unistd.h>", "is pure"),
    ("serve/export/export.c", "co_submit();", "go through"),
    ("engine/book/ledger.c", "co_submit();", None),
    ("sys/net/send.c", "clock_gettime();", "sys/io/clock.h"),
    ("sys/io/clock.h", "clock_gettime();", None),
    ("sys/net/udp/udp_rx.c", "madvise(at, bytes, MADV_DONTNEED_LOCKED);", "sys/io/pages.c"),
    ("sys/io/disk.c", "mprotect();", "sys/io/pages.c"),
    ("sys/io/disk.c", "sysconf(_SC_PAGESIZE);", "sys/io/pages.c"),
    ("sys/io/pages.c", "getpagesize();", None),
    ("control/query/ask.c", "printf();", "cluster_note()"),
    ("ops/volume/clone.c", "printf();", "cluster_note()"),
    ("observe/survey/survey.c", "printf();", "cluster_note()"),
    ("cmd/volume.c", "op_begin();", "an operation in ops/"),
]


def expect(text, case=""):
    found = " ".join(f.what for f in lint.findings)
    lint.findings.clear()
    assert text in found if text else not found, f"{case}: wanted {text}, got: {found}"


for name, code, wanted in CASES:
    assert f"user/{name}" in FILES, name
    for check in lint.check_includes, lint.check_coordinator_calls, lint.check_copies, lint.check_operations:
        check(f"user/{name}", code)
    expect(wanted, name)

for name, code, is_wrong in [
    ("user/control/query/waiting.c", "int f(char *run_dir)\n{\n\treturn open(path, 0);\n}", True),
    ("user/control/query/waiting.c", "int f(char *run_dir)\n{\n\treturn foreign_open(at, path, 0);\n}", False),
    ("user/ops/members/site.c", "site_read(SITE_ETCD_CA);", True),
    ("user/sys/io/unix.c", "chmod(path, 0660);", True),
    ("user/sys/io/unix.c", "flock(dir, LOCK_EX);", True),
    ("user/sys/io/lock.c", "flock(dir, LOCK_EX);", False),
    ("user/cmd/cluster.c", 'lock("/run/lock/xbd");', True),
    ("user/platform/systemd/prepare.in", "echo 1 >/run/xbd/a.pause", True),
    ("scripts/debian/xbd.postinst", "chown xbd /var/cache/xbd/a", True),
    ("user/platform/systemd/xbd-etcd.service.in", "EnvironmentFile=-/run/xbd-etcd/a", True),
    ("user/platform/systemd/xbd-etcd.service.in", "ExecStartPre=+cp a \\\n/run/xbd-etcd/a", True),
    ("user/platform/systemd/xbd-etcd.service.in", "ExecStartPre=cp a /run/xbd-etcd/a", False),
]:
    assert name in FILES, name
    assert any(lint.check_trust(name, code, code if name.endswith(".c") else "")) == is_wrong, code

for folder in {Path(f).parent for f in FILES if f.startswith("user/") and f.endswith(".c")}:
    lint.check_cycles({f"{folder}/{a}.c": f"void {a}(void)\n{{\n\t{b}();\n}}\n" for a, b in (("aa", "bb"), ("bb", "aa"))})
    expect("calls", folder)

lint.check_includes("user/engine/new/a.c", '#include "base/list.h"')
expect("has no row")
lint.check_layout(FILES + ["user/new/a.c"])
expect("belongs in one of the LAYERS")
lint.check_layout(FILES + ["tests/unit/new/meson.build"])
expect("no folder of this path")
lint.check_layout([f for f in FILES if f != "user/volume/handover.c"])
expect("a rule names user/volume/handover.c")
