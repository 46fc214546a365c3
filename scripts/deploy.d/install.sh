# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh
# Usage: sh DIR/install.sh [--simulate]
# Runs on a host of scripts/deploy, and installs the packages in DIR. It finishes also if the connection is lost.
dir=$(dirname "$0")
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1

apt() {
	apt-get -qy -o DPkg::Lock::Timeout=120 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}

# has_unfinished [PATTERN...]: among these packages.
has_unfinished() {
	dpkg-query -W -f '${db:Status-Abbrev}\n' "$@" | grep -qv '^.[inc] $'
}

# apt refuses to work until dpkg has finished, and cannot reinstall a package that is not configured.
finish_dpkg() {
	dpkg --force-confdef --force-confold --configure --pending
	! has_unfinished 'xbd*' 'libxbd*' || dpkg --unpack "$dir"/*.deb
	apt install --no-remove --fix-broken
}

install() {
	if [ -n "$(ls /var/lib/dpkg/updates)" ] || has_unfinished; then
		[ $# = 0 ] || return 0
		finish_dpkg
	fi
	apt install --no-remove --reinstall "$@" "$dir"/*.deb
}

# A simulation runs no maintainer script, and this one may refuse the upgrade.
dpkg-deb --info "$dir"/xbd_*.deb preinst 2>/dev/null | sh -s upgrade 2>&1 || exit

# Outdated package lists name files that the mirror no longer has. One unreachable source fails the update.
{ install "$@" || { apt update; install "$@"; }; } >"$dir/log" 2>&1 </dev/null && exit
tail -n 12 "$dir/log"
exit 1
