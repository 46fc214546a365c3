# SPDX-License-Identifier: BSD-2-Clause
"""The picture of scripts/bench budget: a bar for each workload, a part for each stage."""
from html import escape
from typing import Any

COLOURS = {"client": "#8d99ae", "exporting host": "#3d7ea6", "between": "#c9cba3", "nodes": "#e07a5f", "others": "#dddddd"}
WIDTH, BAR, GAP, LEFT, TOP = 900, 34, 46, 160, 40


def draw(results: list[dict[str, Any]]) -> str:
    """SVG; each bar is as long as all of its request's processor time, and says how much that is."""
    height = TOP + len(results) * (BAR + GAP)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{LEFT + WIDTH + 90}" height="{height}" '
             'font-family="sans-serif" font-size="12">', '<rect width="100%" height="100%" fill="white"/>']
    for n, (host, colour) in enumerate(COLOURS.items()):
        parts.append(f'<rect x="{LEFT + n * 130}" y="10" width="12" height="12" fill="{colour}"/>'
                     f'<text x="{LEFT + n * 130 + 17}" y="20">{host}</text>')
    for n, result in enumerate(results):
        y = TOP + n * (BAR + GAP)
        total = sum(s["us"] for s in result["stages"]) or 1
        parts.append(f'<text x="10" y="{y + 21}">{escape(result["workload"])}</text>')
        x = float(LEFT)
        for stage in result["stages"]:
            width = stage["us"] / total * WIDTH
            floor = f', floor {stage["floor_us"]:.1f} us' if "floor_us" in stage else ""
            label = escape(f'{stage["host"]}, {stage["stage"]}: {stage["us"]:.1f} us{floor}')
            parts.append(f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{BAR}" stroke="white" '
                         f'fill="{COLOURS[stage["host"]]}"><title>{label}</title></rect>')
            if width > 7 * len(stage["stage"]):
                parts.append(f'<text x="{x + 4:.1f}" y="{y + 15}" fill="white">{escape(stage["stage"])}</text>'
                             f'<text x="{x + 4:.1f}" y="{y + 29}" fill="white">{stage["us"]:.1f}</text>')
            x += width
        parts.append(f'<text x="{x + 6:.1f}" y="{y + 21}">{total:.1f} us</text>')
    return "\n".join([*parts, "</svg>", ""])
