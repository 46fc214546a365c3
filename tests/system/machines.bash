# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Machines that boot: Debian with systemd in a container, with a disk and a network of its own. Their network
# is the lab's (scripts/lab.d/net.bash). A test sources lib.bash first, then this, and has machines_end called at its end.
#
# All of them see the installed system through a layer of their own, which outlives a power cut.

# shellcheck source=../../scripts/lab.d/net.bash
. "$tree/scripts/lab.d/net.bash"
lab=$lab_name mtu=1500 ipv6=0 stores=1 net_prefix4=10.0.0
machines=$(mktemp -d /var/tmp/xbdmachines.XXXXXX)
declare -A booted=() # process of systemd-nspawn by machine

# machines_prepare [server|kube]: the packages, and a system that has all that they depend on: the machines have no way
# to the mirror.
# shellcheck disable=SC2120
machines_prepare() {
	local deps
	packages=$build/packages
	"$tree/scripts/package" >"$machines/log" 2>&1 ||
		fail "scripts/package: $(tail -n 30 "$machines/log")"
	base=$("$tree/tests/vm/get" "${1:-root}") || exit $?
	# shellcheck disable=SC2016 # dpkg's variables
	mapfile -t deps < <(for f in "$packages"/*.deb; do
		dpkg-deb --show --showformat='${Depends}, ${Recommends}\n' "$f"
	done | tr , '\n' | sed 's/|.*//; s/(.*//; s/ //g; /xbd/d; /^$/d' | sort -u)
	exec {cache_lock}>"$base/../lock"
	flock "$cache_lock" # other tests may use the same system
	chroot "$base" dpkg-query -W "${deps[@]}" >/dev/null 2>&1 || {
		chroot "$base" apt-get -qq update
		DEBIAN_FRONTEND=noninteractive chroot "$base" apt-get -qq install -y --no-install-recommends "${deps[@]}" &&
			chroot "$base" systemctl disable etcd.service # only the test that wants it runs it
	} >"$machines/log" 2>&1 || fail "cannot install ${deps[*]}: $(tail -n 20 "$machines/log")"
	exec {cache_lock}>&-
}

root_of() {
	printf '%s' "$machines/$1/root"
}

# A system of its own for a machine: the base and a layer above it. The packages lie in /root.
machine_add_root() {
	local dir=$machines/$1
	mkdir -p "$dir"/{layer,work,root}
	mount -t overlay overlay -o "lowerdir=$base,upperdir=$dir/layer,workdir=$dir/work" "$dir/root"
	cp "$packages"/*.deb "$dir/root/root"
	echo "host$1" >"$dir/root/etc/hostname"
	rm -f "$dir/root/etc/machine-id"
	tr -d - </proc/sys/kernel/random/uuid >"$dir/root/etc/machine-id"
}

machine_add() {
	machine_add_root "$1"
	net_add_host "$1"
}

# A disk of 200 GiB that takes no space, as /dev/nvme0n1p4.
machine_add_disk() {
	local dir=$machines/$1 device
	truncate -s 200G "$dir/disk"
	device=$(losetup --find --show "$dir/disk") || skip "no loop devices"
	echo "$device" >"$dir/loop"
	# a node of its own: whom it belongs to is no matter of this machine
	cp -a "$device" "$dir/device"
	echo "L /dev/nvme0n1p4 - - - - ${device#/dev/}" >"$dir/root/etc/tmpfiles.d/disk.conf"
}

# The cgroups by which a machine's systemd tracks its processes, below those of this test. If machines shared
# them, each would find the processes of the others in its units.
machine_cgroups() {
	local mount
	mount=$(findmnt -nf -o TARGET -t cgroup2) && echo "$mount$(sed -n 's/^0:://p' /proc/$$/cgroup)/xbd-$lab_name-$1"
	mount=$(findmnt -nf -o TARGET -t cgroup -O name=systemd) || return 0
	echo "$mount$(sed -n 's/^[0-9]*:name=systemd://p' /proc/$$/cgroup)/xbd-$lab_name-$1"
}

# exec_in_cgroups MACHINE COMMAND...
exec_in_cgroups() {
	local cgroup
	for cgroup in $(machine_cgroups "$1"); do
		mkdir -p "$cgroup"
		echo $BASHPID >"$cgroup/cgroup.procs"
	done
	exec "${@:2}"
}

machine_boot() {
	local dir=$machines/$1 binds=()
	[ ! -e "$dir/device" ] || binds=(--bind="$dir/device:$(cat "$dir/loop")")
	exec_in_cgroups "$1" systemd-nspawn --quiet --keep-unit --register=no --console=pipe --link-journal=no \
		--resolv-conf=off --timezone=off --machine="$lab_name-$1" --hostname="host$1" --directory="$dir/root" \
		--network-namespace-path="/run/netns/$(ns_of "$1")" \
		--capability=all --system-call-filter='bpf @aio perf_event_open' "${binds[@]}" --boot \
		>>"$dir/console" 2>&1 </dev/null &
	booted[$1]=$!
}

# Process 1 of a machine.
machine_leader() {
	pgrep -P "${booted[$1]}" -x systemd
}

# machine_run MACHINE COMMAND...: in it, as if somebody had logged in
machine_run() {
	local leader
	leader=$(machine_leader "$1") || return 1
	shift
	nsenter --target "$leader" --mount --uts --ipc --net --pid --root --wd -- env -i HOME=/root LC_ALL=C.UTF-8 \
		PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"
}

machine_is_up() {
	machine_run "$1" systemctl is-active --quiet basic.target >/dev/null 2>&1
}

# All replicas of what a machine exports are synced?
machine_is_synced() {
	machine_run "$1" xbd status --json |
		jq -e '[.. | .replicas? | arrays | .[].state?] | length > 0 and all(. == "synced")' >/dev/null
}

# machines_kill MACHINE...: they are gone at once, with all that ran in them. machines_bury them before they boot
# again: on a busy machine it takes a while until the last process has ended.
machines_kill() {
	local m leaders=()
	for m in "$@"; do
		leaders+=("$(machine_leader "$m")") || true
	done
	kill -KILL "${leaders[@]}"
}

machines_bury() {
	local m
	for m in "$@"; do
		wait "${booted[$m]}" || true
		machine_cgroups "$m" | xargs -r -I {} find {} -depth -type d -delete || true
		unset "booted[$m]"
	done
}

machines_cut_power() {
	machines_kill "$@"
	machines_bury "$@"
}

# To be called when the test ends, with its exit status.
machines_end() {
	local dir m
	set +e
	if [ "$1" != 0 ] && [ "$1" != 77 ]; then
		for m in "${!booted[@]}"; do
			note "journal of machine $m:"
			machine_run "$m" journalctl --boot --no-pager --lines=25 --unit='xbd*'
		done
	fi
	[ ${#booted[@]} = 0 ] || machines_cut_power "${!booted[@]}"
	for dir in "$machines"/*/; do
		! mountpoint -q "$dir/root" || umount "$dir/root"
		[ ! -e "$dir/loop" ] || losetup -d "$(cat "$dir/loop")"
	done
	rm -rf --one-file-system "$machines"
	(exit "$1") # what the other cleanup looks at
	cleanup
}
