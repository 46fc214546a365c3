# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The programs of the first release, in $released: built once for each build directory. A test sources lib.bash
# first, then this.

released_commit=59fb146313ff9689c0def7ea30f6b265ffcd26fe
released=$build/released

build_released() {
	git -C "$tree" cat-file -e "$released_commit^{commit}" 2>/dev/null ||
		fail "this clone lacks commit $released_commit, the first release: fetch the whole history"
	mkdir "$tmp/source"
	git -C "$tree" archive "$released_commit" | tar -xf - -C "$tmp/source"
	rm -rf "$released"
	"$tmp/source/scripts/build" --dir "$released" --no-werror -Dtests=false >"$tmp/build" 2>&1 || {
		tail -n 20 "$tmp/build"
		rm -rf "$released"
		fail "the first release does not build"
	}
}

[[ -x $released/user/cmd/xbdd && -x $released/user/cmd/xbd ]] || build_released
