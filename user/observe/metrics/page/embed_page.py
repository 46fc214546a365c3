#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Makes C strings of the status page's files, unchanged. Usage: embed_page.py FILE... >page_files.c"""
import os
import sys

TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}


def c_string(line: bytes) -> str:
    return '"' + "".join(chr(b) if 32 <= b < 127 and chr(b) not in '"\\?' else f"\\{b:03o}" for b in line) + '"'


def main() -> None:
    print('#include "observe/metrics/page.h"\n\nconst struct page_file page_files[] = {')
    for path in sys.argv[1:]:
        name = os.path.basename(path)
        print(f'\t{{"/{"" if name == "index.html" else name}", "{TYPES[os.path.splitext(name)[1]]}; charset=utf-8",')
        with open(path, "rb") as f:
            print("\n".join(c_string(line) for line in f), "},")
    print("\t{NULL}};")


main()
