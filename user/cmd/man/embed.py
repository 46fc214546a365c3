#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Makes C strings of the texts below this directory.

Usage: embed.py FILE... >texts.c

commands/NAME.txt explains the command cmd_NAME: paragraphs, and examples, which are indented by four
spaces. PAGE.in is a manual page in mdoc; user/cmd/man.c fills in its lines that begin with @. NAME.sh becomes
script_NAME.
"""
import os
import re
import sys


def c_string(text: str) -> str:
    """A literal with one line of the source for each line of the text, or NULL if there is none."""
    lines = (re.sub(r'(["\\])', r"\\\1", line).replace("\n", "\\n") for line in text.splitlines(keepends=True))
    return "\n\t\t".join(f'"{line}"' for line in lines) or "NULL"


def command_row(name: str, text: str) -> str:
    """Paragraphs become one line each: whoever shows them breaks them anew."""
    examples = "\n".join(re.findall(r"^    (.*)$", text, re.M))
    paragraphs = re.sub(r"^    .*$", "", text, flags=re.M).strip()
    paragraphs = re.sub(r"(?<!\n)\n(?!\n)", " ", paragraphs)
    return f"\t[CMD_{name.replace('-', '_')}] = {{\n\t\t{c_string(paragraphs)},\n\t\t{c_string(examples)}}},\n"


def main() -> None:
    commands, pages, scripts = "", "", ""
    for path in sys.argv[1:]:
        name, kind = os.path.splitext(os.path.basename(path))
        with open(path, encoding="utf-8") as f:
            text = f.read()
        if kind == ".txt":
            commands += command_row(name, text)
        elif kind == ".sh":
            scripts += f"const char script_{name}[] =\n\t\t{c_string(text)};\n\n"
        else:
            pages += f'\t{{"{name}",\n\t\t{c_string(text)}}},\n'
    print(f'#include "cmd/doc.h"\n\n{scripts}'
          f"const struct cmd_text cmd_texts[CMD_ID_END] = {{\n{commands}}};\n\n"
          f"const struct page_text page_texts[] = {{\n{pages}\t{{NULL, NULL}}}};")


main()
