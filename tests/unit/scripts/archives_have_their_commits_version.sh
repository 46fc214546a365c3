#!/usr/bin/env bash
# SPDX-License-Identifier: BSD-2-Clause
# Packages of a source archive sort like those of its commit, also if it is unpacked inside another repository.
set -euo pipefail
source=$(cd "$(dirname "$0")/../../.." && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$source"
cp --parents .gitattributes meson.build scripts/{package,common.bash} "$dir"
cd "$dir"
echo 'ID=debian VERSION_ID=13' >os-release
export XBD_OS_RELEASE=$dir/os-release GIT_CONFIG_GLOBAL=/dev/null TZ=JST-9

commit() {
	GIT_COMMITTER_DATE=$1 git -c user.name=test -c user.email=test@localhost commit -q --allow-empty -m "$1"
}

# expect TREE END-OF-THE-VERSION
expect() {
	local version
	version=$("$1/scripts/package" --print-version)
	[[ $version = +([0-9.])"$2" ]] || {
		echo "FAIL: $1 has the version $version, which should end in $2"
		exit 1
	}
}

# These sources may be an archive themselves.
sed -i "s/^committed='[0-9]\+'/committed='\$Format:%ct\$'/" scripts/package
expect . '~deb13'
git init -q
git add .
commit 2026-12-31T23:00:00Z
expect . +20261231.230000~deb13
git archive --prefix=archive/ HEAD | tar -xm
commit 2027-01-01T01:00:00Z
expect . +20270101.010000~deb13
expect archive +20261231.230000~deb13
rm -rf .git
expect archive +20261231.230000~deb13
