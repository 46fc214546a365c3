# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Machines in a cluster that "xbd cluster" manages. A test sources lib.bash first, then this.

command -v systemd-nspawn >/dev/null || skip "no systemd-nspawn: run scripts/deps"
# shellcheck source=machines.bash
. "$tree/tests/system/machines.bash"
trap 'machines_end $?' EXIT

# shellcheck disable=SC2034 # for the tests
disk=/dev/nvme0n1p4
pki=/etc/xbd/cluster
token=
mapfile -t readme_lines < <(for n in 1 2; do document_block user/doc/getting-started.md 'Without SSH' $n; done)
create_line=$(document_block README.md 'Three real machines' 2)
[ ${#readme_lines[@]} = 3 ] || fail "the manual has other commands than this test knows"

# on MACHINE LINE: it must succeed; the output is in $tmp/said.
on() {
	note "[$SECONDS s] host$1# $2"
	machine_run "$1" bash -ec "cd; $2" >"$tmp/said" 2>&1 || fail "it failed: $(tail -n 20 "$tmp/said")"
	tail -n 8 "$tmp/said"
}

# refused MACHINE LINE PATTERN
refused() {
	! machine_run "$1" bash -ec "cd; $2" >"$tmp/said" 2>&1 || fail "host$1 accepts: $2"
	grep -- "$3" "$tmp/said" || fail "host$1# $2: $(cat "$tmp/said")"
}

socket_of() {
	printf '%s' "$tmp/nbd$1.sock"
}

await_boot() {
	local m
	for m; do
		wait_until 120 machine_is_up "$m" || fail "machine $m does not boot: $(tail -n 20 "$machines/$m/console")"
		ln -sfn "/proc/$(machine_leader "$m")/root/run/xbd/vol0.nbd" "$(socket_of "$m")"
	done
}

boot() {
	local m
	for m; do
		machine_boot "$m"
	done
	await_boot "$@"
}

# New servers, with a disk and the packages.
add_servers() {
	local m installs=()
	for m; do
		machine_add_root "$m"
		[ -e "/run/netns/$(ns_of "$m")" ] || net_add_host "$m"
		machine_add_disk "$m"
	done
	boot "$@"
	for m; do
		machine_run "$m" bash -ec "cd; ${readme_lines[0]}" >"$tmp/apt$m" 2>&1 &
		installs[m]=$!
	done
	for m; do
		wait "${installs[m]}" || fail "${readme_lines[0]}: $(tail -n 20 "$tmp/apt$m")"
	done
}

# The machine is gone, with its system and its disk.
destroy() {
	local m
	machines_cut_power "$@"
	for m; do
		umount "$(root_of "$m")"
		losetup -d "$(cat "$machines/$m/loop")"
		rm -rf --one-file-system "${machines:?}/$m"
	done
}

take_token() {
	token=$(grep -o 'xbd1-[A-Za-z0-9_-]*' "$tmp/said")
}

# invite MACHINE [OPTIONS]
invite() {
	on "$1" "xbd cluster invite ${2:-}"
	take_token
}

# The manual's lines, on the servers 1 to 3.
follow_readme() {
	on 1 "${readme_lines[1]}"
	take_token
	on 2 "${readme_lines[2]/TOKEN/$token}"
	on 3 "${readme_lines[2]/TOKEN/$token}"
	on 1 "$create_line"
}

# export_with_client MACHINE VOLUME: a new volume in a unit of its own, with a client that stays connected.
export_with_client() {
	on "$1" "xbd volume create $2 --size 16M; systemctl enable --now xbd-export@$2"
	ln -sfn "/proc/$(machine_leader "$1")/root/run/xbd/$2.nbd" "$tmp/$2.sock"
	stdbuf -oL qemu-io -f raw -c 'write 0 4k' -c 'sleep 3600000' "nbd+unix:///$2?socket=$tmp/$2.sock" >"$tmp/$2.client" 2>&1 &
	wait_until 60 grep -q ^wrote "$tmp/$2.client" || fail "$2 is not served: $(cat "$tmp/$2.client")"
}

# call_etcd ADDRESS METHOD: from machine 1 to that member alone; the request is on standard input.
call_etcd() {
	local dir
	dir=$(root_of 1)$pki
	net_enter 1 curl --silent --fail --noproxy '*' --cacert "$dir/ca.pem" --cert "$dir/host.pem" --data @- \
		"https://$1:7115/v3/$2"
}

# cluster_is MACHINE JQ-CONDITION
cluster_is() {
	machine_run "$1" xbd cluster list --json 2>&1 | jq -e "$2" >/dev/null 2>&1
}

# expect_cluster MACHINE WHAT JQ-CONDITION
expect_cluster() {
	wait_until 180 cluster_is "$1" "$3" || fail "$2: $(machine_run "$1" xbd cluster list 2>&1)"
}

# expect_voters MACHINE COUNT: so many members vote and respond, and etcd has no others.
expect_voters() {
	expect_cluster "$1" "expected $2 voters" '.quorum and (.rotating | not) and
		([.hosts[] | select(.seat)] | length == '"$2"' and all(.seat == "voter" and (.etcd == "up" or .etcd == "leader")))'
}

is_healthy() {
	machine_run "$1" xbd status --health >/dev/null 2>&1
}

is_unhealthy() {
	! is_healthy "$1"
}

expect_healthy() {
	local m
	for m; do
		wait_until 240 is_healthy "$m" || fail "host$m is not healthy: $(machine_run "$m" xbd status 2>&1)"
	done
}

# await_backup MACHINE WORD [SECONDS]: until its backup of the metadata has that word.
await_backup() {
	wait_until "${3:-60}" grep -qw "$2" "$(root_of "$1")/var/lib/xbd/backups/latest" || fail "host$1 has no recent backup"
}

# expect_lost LOST MACHINE...: each of them reports it.
expect_lost() {
	local m
	for m in "${@:2}"; do
		expect_cluster "$m" "host$1 is not listed as down" \
			'.quorum and (.hosts[] | select(.name == "host'"$1"'") | .agent == "down" and .etcd == "down")'
		wait_until 120 is_unhealthy "$m" || fail "host$m is healthy without host$1"
	done
}

machines_prepare "${system:-root}"
net_add_switch
