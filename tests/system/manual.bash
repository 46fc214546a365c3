# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Reads the indented blocks of the documents, so that tests run them as they stand.

# manual GUIDE...: all such lines of these guides, with continued lines joined.
manual() {
	local guide
	for guide; do
		sed -n '/^    /{ :more; /\\$/{ N; s/\\\n *//; b more }; s/^    //p }' "$tree/user/doc/$guide.md"
	done
}

# manual_line GUIDE TEXT: the first one that starts so.
manual_line() {
	grep -m 1 -e "^$2" <<<"$(manual "$1")"
}

# document_block FILE HEADING NUMBER: the lines of one block of that section.
document_block() {
	awk -v heading="## $2" -v want="$3" '/^## /{on = $0 == heading} !on {next}
		/^    /{if (!within) n++; within = 1; if (n == want) print substr($0, 5); next} {within = 0}' "$tree/$1" | grep .
}
