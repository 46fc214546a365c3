#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Asks a Prometheus what the dashboard and the alerts ask.

Usage: prometheus_queries.py URL dashboard FILE    every query of the dashboard yields data
       prometheus_queries.py URL alerts FILE       every metric of the alerts exists
       prometheus_queries.py URL value QUERY       prints the sum of what a query yields
"""
import json
import re
import sys
import urllib.parse
import urllib.request
from typing import Any

URL, WHAT, ARGUMENT = sys.argv[1:]
# Only a managed cluster has these; every_host_gives_the_same_health checks them.
MANAGED_METRICS = {"xbd_host_up", "xbd_host_disk_dead"}


def ask(path: str, **query: str) -> Any:
    with urllib.request.urlopen(f"{URL}/api/v1/{path}?{urllib.parse.urlencode(query)}", timeout=20) as r:
        return json.load(r)["data"]


def ask_value(query: str) -> list[Any]:
    result: list[Any] = ask("query", query=query)["result"]
    return result


def resolve(text: str) -> str:
    """As Grafana does when all hosts, volumes and nodes are chosen."""
    text = text.replace("$__rate_interval", "20s").replace("[1h]", "[20s]")
    return re.sub(r"\$(instance|volume|node)\b", ".+", text)


def check_dashboard(path: str) -> list[str]:
    with open(path, encoding="utf-8") as f:
        dashboard = json.load(f)
    queries = [(p["title"], t["expr"]) for p in dashboard["panels"] for t in p.get("targets", [])]
    variables = [v["definition"] for v in dashboard["templating"]["list"] if v["type"] == "query"]
    for definition in variables:
        metric, label = re.fullmatch(r"label_values\((\w+), (\w+)\)", definition).groups()  # type: ignore[union-attr]
        queries.append((f"variable {label}", f'{metric}{{{label}!=""}}'))
    print(f"{len(queries)} queries in {len(dashboard['panels'])} panels and {len(variables)} variables")
    return [f"{title}: no data for {query}" for title, query in queries if not ask_value(resolve(query))]


def check_alerts(path: str) -> list[str]:
    known = set(ask("label/__name__/values"))
    with open(path, encoding="utf-8") as f:
        used = set(re.findall(r"\bxbd_\w+", " ".join(re.findall(r"^ +expr: (.*)$", f.read(), re.M))))
    print(f"{len(used)} metrics in the alerts")
    return [f"no metric {name}" for name in sorted(used - known - MANAGED_METRICS)]


if WHAT == "value":
    print(sum(float(r["value"][1]) for r in ask_value(ARGUMENT)))
    sys.exit()
missing = check_dashboard(ARGUMENT) if WHAT == "dashboard" else check_alerts(ARGUMENT)
sys.exit("\n".join(missing) or 0)
