# SPDX-License-Identifier: BSD-2-Clause
"""The browser's part of the_status_page_shows_the_cluster.

Usage: status_page.py DIR. Runs each line of standard input as a call of a function below, and prints "ok".
"""
import contextlib
import json
import os
import socket
import sys
import threading

from browser import Browser

MARKUP = "<img src=x onerror=alert(1)><b>"
NAMES = "#volumes tbody th"


def look(name):
    """Nothing is cut off, on a laptop or in a narrow window."""
    for width, scheme in (390, "light"), (1280, "dark"), (1280, "light"):
        page.set_screen(width, scheme)
        assert page.evaluate("[document.documentElement, ...document.querySelectorAll('.card')]"
                             ".every(e => e.scrollWidth <= e.clientWidth)"), f"{name} is wider than {width}"
        if prefix := os.environ.get("PAGE_SCREENSHOTS"):
            page.save_screenshot(f"{prefix}{name}-{width}-{scheme}.png")
    assert not any(word in page.texts("main")[0] for word in ("undefined", "NaN", "null", "[object")), page.texts("main")


def healthy():
    page.call("Page.navigate", url="http://localhost:7117/")
    page.wait_for("h1", "Healthy")
    assert all(page.evaluate("[...document.querySelectorAll('figure .line')].map(e => e.getBBox().width > 0)")), "no history"
    page.wait_for("#events p", "xbd volume create backup")
    page.wait_for(NAMES, lambda names: names == ["vol0", "db", "backup"])
    page.wait_for("#volumes .chip", lambda nodes: nodes == ["node1", "node2", "node3"] * 3)
    page.wait_for("#volumes .owner", lambda owners: owners == ["this host", "this host", "idle"])
    # The nodes are on other hosts.
    page.wait_for(".server li", lambda disks: len(disks) == 3 and all("% of" in d and "udp" in d for d in disks))
    page.wait_for(".key b", lambda values: len(values) == 8 and all(v[0] in "123456789" for v in values))
    page.wait_for(".time", "60 s earlier")
    assert all(page.evaluate("[...document.querySelectorAll('figure .line')].map(e => e.getBBox().width > 0)"))
    look("healthy")
    page.click("[data-select=db]")
    page.wait_for("figcaption", "db: IOPS")
    page.click("[data-select=db]")


def shows_backups():
    page.wait_for("#volumes .backup", lambda cells: len(cells) == 3 and cells[0].endswith(" s ago") and
                  cells[1].startswith("failed, ") and cells[2] == "none")
    page.wait_for("main", "NO_BACKUP_SCHEDULE")
    look("backups")


def shows_late_backup():
    page.wait_for("#volumes .backup", lambda cells: cells[2].startswith("overdue"))
    page.wait_for("#problems", "BACKUP_OVERDUE")
    look("late-backup")


def node_is_down():
    page.wait_for("#problems li:has(.remedy)", "node3")
    page.wait_for(".server li", "node3no answer")
    assert page.texts("h1") != ["Healthy"]
    look("node-down")


def repair_runs():
    def progress():
        return page.evaluate("[...document.querySelectorAll('progress[aria-label=\"In sync\"]')].map(e => e.value)")

    page.wait_for("#repairs .progress", "/s, about")
    first = min(progress())
    look("repair")
    page.wait_for("#repairs", lambda _: min(progress(), default=1) > first)


def has_healed():
    page.wait_for("h1", "Healthy")
    page.wait_for("#stale, #problems, #repairs", lambda texts: not any(texts))


def markup_stays_text():
    path = f"{tmp}/run/node-mock.sock"
    reply = {"kind": "node", "name": "mock", "listen": MARKUP, "net": {"mode": MARKUP},
             "store": {"failed": True, "fail_text": MARKUP}}

    def serve():
        while True:
            with listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                connection.recv(4096)
                connection.sendall(json.dumps(reply).encode())

    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    listener.listen()
    threading.Thread(target=serve, daemon=True).start()
    page.wait_for("#problems", MARKUP)
    page.wait_for(".server h3", MARKUP)
    assert not page.texts("main img")
    os.unlink(path)


def is_stale():
    page.wait_for("#stale", "Stale: this data is")
    page.wait_for("#stale", "does not respond")
    assert page.texts("h1") == ["Last seen healthy"]
    look("stale")


def shows_etcd():
    page.wait_for("#etcd .badge", lambda states: sorted(states) == ["follower", "follower", "leader"])


def shows_io_of_other_hosts():
    page.wait_for("#volumes tbody tr:has([data-select=backup]) .iops", lambda rates: rates and rates[0][0] in "123456789")


def lacks_quorum():
    page.wait_for("#problems", "ETCD_NO_QUORUM")
    page.wait_for(".server li", lambda disks: len(disks) == 3)
    look("no-quorum")


def misses_etcd_member():
    page.wait_for("#etcd .badge", "down")
    page.wait_for("#problems", "ETCD_")
    look("etcd")


def many_volumes():
    page.wait_for(".tile", "1,000 of 1,000")
    page.wait_for(NAMES, lambda names: len(names) == 20 and names[:2] == ["vol0", "db"])
    page.wait_for("#volumes .chip", lambda nodes: len(nodes) == 60)
    look("1000")
    page.click("[data-more=volumes]")
    assert len(page.texts(NAMES)) == 120
    page.click("[data-fewer=volumes]")
    page.type("#filter", "VM-99 node2")
    # The nodes of the newest volumes come with the volume list, which is polled apart from the status.
    page.wait_for(NAMES, lambda names: names == [f"vm-{n}-disk-0" for n in (99, *range(990, 998))])
    page.type("#filter", " ")


def many_are_degraded():
    page.wait_for(".tile", "0 of 1,000")
    assert len(page.texts("#problems li")) <= 5
    look("1000-node-down")


def other_names_are_refused():
    page.call("Page.navigate", url="http://rebound.example:7117/status.json")
    page.wait_for("body", "metrics.page_hosts")


tmp = sys.argv[1]
page = Browser(tmp, "--host-resolver-rules=MAP rebound.example 127.0.0.1")
try:
    page.set_screen(1280, "light")
    for line in sys.stdin:
        globals()[line.strip()]()
        assert not page.errors(), page.errors()
        print("ok", flush=True)
finally:
    page.close()
