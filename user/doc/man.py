#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Makes a man page from the manual, with lowdown 1.0 or newer.

Usage: man.py OUTPUT DEPFILE

OUTPUT's name selects the page. xbd(7) consists of README.md and, in the order of its links, the
guides that have no page of their own.
"""
import os
import re
import shutil
import subprocess
import sys
import time

MANUAL = os.path.dirname(os.path.abspath(__file__))
INDEX = "README.md"
# The source of each page, and its summary for apropos.
PAGES = {
    "xbd(7)": (INDEX, "administer replicated block storage: add or replace a disk, node or machine, failover, "
                      "import an image, snapshots, backup, mirror, upgrade, troubleshoot a failed drive"),
    "xbd-libvirt(7)": ("libvirt.md", "use xbd volumes as disks of libvirt guests"),
    "xbd-pve(7)": ("proxmox.md", "xbd as shared storage for the VMs and containers of Proxmox VE"),
    "xbd-csi(8)": ("kubernetes.md", "xbd volumes for Kubernetes"),
    "libxbd(3)": ("libxbd.md", "C library for asynchronous I/O on xbd volumes, without NBD"),
}
# Guides that follow the source of a page other than xbd(7).
APPENDICES = {"kubernetes-reference.md": "xbd-csi(8)"}
LINK = re.compile(r"\[([^]]+)\]\(([^)#\s]*)#?([^)\s]*)\)")
LOWDOWN = ["lowdown", "-tman", "--out-no-smarty", "--parse-no-autolink", "--parse-no-intraemph",
           "--parse-no-super", "--parse-no-metadata"]
# Corrections of lowdown's output.
ROFF_FIXES = [
    (r"\\f(C|\(C[RB])", r"\\fB"),  # terminals have no font for code
    (r"^(\.S[HS])\n", r"\1 "),
    (r"^(\.S[HS] .*\n)\.[LP]P\n", r"\1"),
    (r'^\.IP "(\d+\.) *".*', r".IP \1 3"),
    (r"^\.EX$", ".in +4n\n.EX"),
    (r"^\.EE$", ".EE\n.in -4n"),
]


def read(guide: str) -> str:
    with open(os.path.join(MANUAL, guide), encoding="utf-8") as f:
        return f.read()


def headings(text: str) -> dict[str, str]:
    """The headings by their anchors, as git web pages form them. The anchor "" is the title."""
    names = re.findall(r"^#+ (.*)", text, re.M)
    return {"": "".join(names[:1])} | {re.sub(r"[^\w -]", "", n.lower()).replace(" ", "-"): n for n in names}


def page_of(guide: str) -> str:
    pages = {source: page for page, (source, _) in PAGES.items()} | APPENDICES
    return pages.get(guide, "xbd(7)")


def guides_of(page: str) -> list[str]:
    linked = [target for _, target, _ in LINK.findall(read(INDEX)) if re.fullmatch(r"[\w-]+\.md", target)]
    return [guide for guide in dict.fromkeys([INDEX, *linked]) if page_of(guide) == page]


def link_as_text(link: re.Match[str], guide: str) -> str:
    label, target, anchor = " ".join(link[1].split()), link[2] or guide, link[3]
    if "/" in target:  # not installed
        return label
    heading, page = headings(read(target))[anchor], page_of(target)
    if not anchor and target == PAGES[page][0]:
        place = page
    else:
        place = f'"{heading}"' if anchor else heading.upper()
        place += f" in {page}" if page != page_of(guide) else ""
    return place if label == heading else f"{label} (see {place})"


def table_as_list(table: re.Match[str]) -> str:
    """Tables with sentences in them do not fit a terminal."""
    head, _, *rows = [[cell.strip() for cell in row[1:-1].split("|")] for row in table[0].splitlines()]
    items = []
    for term, *middle, text in rows:
        notes = "".join(f" ({name}: {cell})" for name, cell in zip(head[1:], middle))
        items.append(f"{term}{notes}\n: {text}\n")
    return "\n".join(items)


def as_sections(guide: str) -> str:
    text = re.sub(r"^!\[.*\n", "", read(guide), flags=re.M)
    text = LINK.sub(lambda link: link_as_text(link, guide), text)
    text = re.sub(r"(^\|.*\|\n)+", table_as_list, text, flags=re.M)
    if guide == PAGES[page_of(guide)][0]:
        text = "# Description\n" + re.sub(r"^##", "#", text.partition("\n")[2], flags=re.M)
        text = re.sub(r"\A(.*?)(^# Synopsis\n.*?)(?=^# )", r"\2\1", text, flags=re.M | re.S)
    return re.sub(r"^# .*", lambda heading: heading[0].upper(), text, flags=re.M)


def as_roff(markdown: str) -> str:
    roff = subprocess.run(LOWDOWN, input=markdown, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout
    for pattern, replacement in ROFF_FIXES:
        roff = re.sub(pattern, replacement, roff, flags=re.M)
    # groff may print typographic hyphens and quotes, which a shell does not accept.
    return re.sub(r"^[^.\n].*", lambda line: re.sub(r"(?<!\\)-", r"\\-", line[0]).replace("'", r"\(aq"),
                  roff, flags=re.M)


def main(output: str, depfile: str) -> None:
    name, section = os.path.basename(output).rsplit(".", 1)
    page = f"{name}({section})"
    sources = [os.path.join(MANUAL, guide) for p in PAGES for guide in guides_of(p)]
    changed = float(os.environ.get("SOURCE_DATE_EPOCH") or max(map(os.path.getmtime, sources)))
    others = ["xbd(1)", "xbd.conf(5)", "xbd-findings(7)", "xbdd(8)"] if page == "xbd(7)" else ["xbd(1)", "xbd(7)"]
    roff = as_roff("\n".join([f"# NAME\n\n{name} - {PAGES[page][1]}\n", *map(as_sections, guides_of(page)),
                              "# SEE ALSO\n", ", ".join(others)]))
    with open(output, "w", encoding="utf-8") as f:
        f.write(f".TH {name.upper()} {section} {time.strftime('%Y-%m-%d', time.gmtime(changed))} xbd\n"
                f".ds AD l\n.nr HY 0\n.ad l\n.nh\n{roff}")
    with open(depfile, "w", encoding="utf-8") as f:
        print(f"{output}:", *(source.replace(" ", r"\ ") for source in sources), file=f)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    if not shutil.which(LOWDOWN[0]):
        sys.exit("the man pages need lowdown: run scripts/deps")
    main(sys.argv[1], sys.argv[2])
