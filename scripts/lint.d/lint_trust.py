# SPDX-License-Identifier: BSD-2-Clause
"""Root trusts no file or lock of another user: see "Root and the other users" in xbd(7)."""
import re
from collections.abc import Iterator

# A function with one of these words handles a path that the user xbd can replace.
FOREIGN_PATH = re.compile(r"\b(run_dir|copy_dir|DAEMONS_RUN_DIR|SITE_ETCD_DIR|ADMIN_FAILURE_PATH|admin_path|line_path)\b")
TRUSTING_CALL = re.compile(r"(?<![\w.>])(open|fopen|creat|json_load_file|site_read|connect)\((?![A-Z_]+[,)]|.*O_DIRECTORY . O_NOFOLLOW)")
# (pattern, the files below user/ that may contain it, remedy)
CALLS: list[tuple[str, set[str], str]] = [
    (r"(?<![\w.>])(chown|chmod|fchmodat|truncate|nftw)\(", {"sys/io/foreign.c"}, "it follows links: use a descriptor"),
    (r"\b(open|fopen|json_load_file|site_read)\((SITE_HOST_PEM|SITE_ETCD_CA|SOLO_PEM)\b", set(),
     "the user xbd owns it: use sys/io/foreign.h"),
    # The exceptions check their peer's user, or connect within root's directory.
    (r"\bsockaddr_un\b(?:.|\n(?!\}))*?(?<![\w.>])connect\(",
     {"sys/io/foreign.c", "sys/io/service.c", "sys/net/attach/fd_offer.c", "serve/frontend/nbd/client.c",
      "platform/csi/api.c"},
     "it follows links: use foreign_connect()"),
    # Each of these files locks something that other users cannot open, or passes their locks.
    (r"(?<![\w.>])flock\(|\bF_(OFD_)?SETLKW?\b",
     {"sys/io/lock.c", "sys/io/disk_open.c", "sys/io/shmem.c", "sys/net/attach/shared.c", "control/meta/etcd_login.c",
      "control/meta/file_lock.c", "control/query/waiting.c", "serve/device/map.c", "serve/device/partitions.c",
      "serve/device/tools.c", "ops/members/site.c", "platform/csi/call.c", "platform/csi/run.c", "cmd/cluster.c"},
     "every user that can open the file can take this lock: use sys/io/lock.h"),
]
SHARED_PATH = re.compile(r'"(/run/xbd/|/run/lock|/var/lock|/tmp/|/var/tmp)')
ROOTS_SCRIPT = re.compile(r"user/platform/systemd/[\w-]+\.in|scripts/debian/.*\.(pre|post)(inst|rm)")
DAEMONS_DIRECTORY = r"(/run/xbd|/run/xbd-etcd|/var/cache/xbd|/var/lib/xbd-etcd|/var/lib/xbd/witness)/"
# In a unit, systemd itself opens these as root.
ROOTS_UNIT_LINE = re.compile(r"^(EnvironmentFile|PIDFile|Standard\w+|Exec\w+(?==-?\+))=.*" + DAEMONS_DIRECTORY, re.M)


def check_c(path: str, text: str, code: str) -> Iterator[tuple[int, str]]:
    for pattern, homes, remedy in CALLS:
        if path[len("user/"):] not in homes:
            yield from ((m.start(), f"{m.group(0).split()[0]}: {remedy}") for m in re.finditer(pattern, code))
    for function in re.finditer(r"^\w[^;{}#]*\n\{$.*?^\}", code, re.M | re.S):
        if FOREIGN_PATH.search(function.group(0)):
            for m in TRUSTING_CALL.finditer(function.group(0)):
                yield function.start() + m.start(), f"{m.group(1)}: the path may be another user's: use sys/io/foreign.h"
    for m in SHARED_PATH.finditer(text):
        yield m.start(), f"{m.group(1)}: other users write there: use own_run_dir() or ROOT_RUN_DIR"


def check_trust(path: str, text: str, code: str) -> Iterator[tuple[int, str]]:
    """Yields line and finding. code: a C file without comments and strings, else ""."""
    found: list[tuple[int, str]] = []
    if code and path.startswith("user/"):
        found = list(check_c(path, text, code))
    elif ROOTS_SCRIPT.fullmatch(path):
        lines = re.finditer(r"^(?!\s*#)(?!.*nofollow,nonblock).*" + DAEMONS_DIRECTORY, text, re.M)
        found = [(m.start(), f"{m.group(1)}: the user xbd owns it: use /run/xbd-root, or dd iflag=nofollow,nonblock")
                 for m in lines]
    elif path.startswith("user/") and ".service" in path:
        found = [(m.start(), f"{m.group(2)}: root would open a file of the user xbd")
                 for m in ROOTS_UNIT_LINE.finditer(text.replace("\\\n", "  "))]
    for at, what in found:
        yield text.count("\n", 0, at) + 1, what
