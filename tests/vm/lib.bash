# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Shared by the tests in emulated machines. Each is a script named by the sentence it proves; it exits
# with 0 (holds) or 1 (does not). None skips: meson.build names a kernel and NICs that have what it needs.
# Hosts are network namespaces: storage nodes n1, n2 ... and the exporting host `ex`. Their cards are on
# one switch. Nothing is taken down at the end: the machine is.

set -euo pipefail

run=/run/xbd
config=$run/xbd.conf
socket=$run/vol0.sock
uri="nbd+unix:///vol0?socket=$socket"
pause_max_ms=2000 # no request may take longer than this, besides a time without any network

note() {
	printf '%s\n' "$*"
}

# Each reason is also kept in a file, for a test that goes on in spite of it.
fail() {
	note "FAIL: $*"
	mkdir -p "$run"
	printf '%s\n' "$*" >>"$run/reasons"
	exit 1
}

show_state() {
	local status=$? log
	[ $status != 0 ] || exit 0
	set +e
	admin status
	admin doctor
	for log in "$run"/log/*; do
		printf -- '---- end of %s\n' "${log##*/}"
		tail -n 12 "$log"
	done
	exit $status
}
trap show_state EXIT

# Run a command on a host: on HOST COMMAND...
on() {
	nsenter --net="/run/netns/$1" -- "${@:2}"
}

# xbd on the exporting host.
admin() {
	on ex timeout 60 xbd --config "$config" "$@"
}

now_ms() {
	printf '%s' $((${EPOCHREALTIME/[.,]/} / 1000))
}

# Poll until a command succeeds: wait_until SECONDS COMMAND...
wait_until() {
	local end=$((SECONDS + $1))
	until "${@:2}"; do
		[ $SECONDS -lt $end ] || return 1
		sleep 0.2
	done
}

# ---- network -----------------------------------------------------------------------------------

address_of() {
	case $1 in
	ex) printf 10.9.0.100 ;;
	*) printf '10.9.0.%s' "${1#n}" ;;
	esac
}

# A host with these cards: host NAME CARD...
add_host() {
	local card
	[ -e "/run/netns/$1" ] || ip netns add "$1"
	ip -n "$1" link set lo up
	for card in "${@:2}"; do
		ip link set "$card" netns "$1"
		ip -n "$1" link set "$card" up
	done
}

# The host's address moves to an interface: give_address HOST INTERFACE
give_address() {
	ip -n "$1" link set "$2" up
	ip -n "$1" addr replace "$(address_of "$1")/24" dev "$2"
}

answers_ping() {
	on ex ping -c 1 -W 1 "$(address_of "$1")" >/dev/null
}

# Hosts on a bridge in `ex`, for tests in which only the exporting host's kernel matters: bridge_hosts HOST...
bridge_hosts() {
	local host
	add_host ex
	ip -n ex link add switch type bridge
	give_address ex switch
	for host; do
		add_host "$host"
		ip -n ex link add "port-$host" type veth peer name card0 netns "$host"
		ip -n ex link set "port-$host" master switch up
		give_address "$host" card0
	done
	wait_until 20 answers_ping "$host" || fail "no network"
}

# Hosts on a bridge in `sw`, to which `ex` has a bond of link0 and link1: bond_hosts HOST...
bond_hosts() {
	local host link
	modprobe -a bonding sch_ingress cls_bpf
	add_host ex
	add_host sw
	ip -n sw link add switch type bridge
	for link in 0 1; do
		ip -n ex link add "link$link" type veth peer name "link$link" netns sw
	done
	for host in ex sw; do
		ip -n "$host" link add bond type bond mode balance-xor xmit_hash_policy layer3+4 miimon 100
		ip -n "$host" link set link0 master bond
		ip -n "$host" link set link1 master bond
	done
	ip -n sw link set bond master switch up
	ip -n sw link set switch up
	give_address ex bond
	for host; do
		add_host "$host"
		ip -n sw link add "port-$host" type veth peer name card0 netns "$host"
		ip -n sw link set "port-$host" master switch up
		give_address "$host" card0
		wait_until 20 answers_ping "$host" || fail "no network"
	done
}

# ---- daemons -----------------------------------------------------------------------------------

# Only paths and a key.
configure() {
	mkdir -p "$run"/{meta,log,pid}
	printf 'run_dir = "%s"; meta = "%s/meta"; key_file = "%s/key";\n' "$run" "$run" "$run" >"$config"
	xbd --config "$config" key new >/dev/null
}

# A test of XDP sets prefer_xdp=1 first: the packaged settings select only native XDP, which some emulated NICs lack.
configure_as_packaged() {
	configure
	cat /tests/packaged.conf >>"$config"
	[ -z "${prefer_xdp:-}" ] || echo 'node = { prefer_xdp = true; };' >>"$config"
}

# Starts a daemon and waits until it serves: start_daemon HOST NAME COMMAND...
start_daemon() {
	local log=$run/log/$2
	: >"$log"
	nsenter --net="/run/netns/$1" -- "${@:3}" >"$log" 2>&1 &
	printf '%s' $! >"$run/pid/$2"
	# On a busy host the emulated kernel needs most of a minute to verify the XDP program.
	wait_until 120 grep -q '^ready' "$log" || {
		cat "$log"
		fail "$2 is not ready after 120 s"
	}
}

is_gone() {
	[ ! -e "/proc/$1" ]
}

stop_daemon() {
	local pid
	pid=$(cat "$run/pid/$1")
	kill "$pid"
	wait_until 30 is_gone "$pid" || fail "$1 does not end"
}

# As a crash does it, whoever started it; quietly if it does not run.
kill_daemon() {
	local pid
	pid=$(cat "$run/pid/$1" 2>/dev/null) || return 0
	kill -KILL "$pid" 2>/dev/null || return 0
	wait_until 10 is_gone "$pid" || fail "$1 does not die"
}

# The storage daemon of a host, with a disk in memory: start_node HOST [OPTION...]
start_node() {
	local disk=/dev/shm/$1
	[ -e "$disk" ] || {
		truncate -s "${disk_size:-300M}" "$disk"
		xbd --config "$config" store format "$disk" >/dev/null
	}
	start_daemon "$1" "$1" xbdd --config "$config" --name "$1" --store "$disk" \
		--listen "$(address_of "$1")" "${@:2}"
}

start_export() {
	rm -f "$socket"
	start_daemon ex vol0 xbd --config "$config" export vol0 --unix "$socket"
}

# A cluster of these hosts, and their volume in use: start_cluster SIZE HOST...
start_cluster() {
	local host
	configure_as_packaged
	for host in "${@:2}"; do
		start_node "$host"
		admin node add "$host" "$(address_of "$host")" --host "$host" >/dev/null
	done
	admin volume create vol0 --size "$1" --replicas $(($# - 1)) >/dev/null
	start_export
}

# ---- what is seen ------------------------------------------------------------------------------

mode_of() {
	admin stats "$1" --json | jq -r .net.mode
}

# Packets that a node got so far, by AF_XDP and by its UDP socket, and how it receives. Nothing if its
# daemon does not answer. The one packet a second that XDP leaves to the firewall is not counted, nor are
# the probes of other paths.
received() {
	admin stats "$1" --json | jq -r 'select(.net.mode?) |
		"\(.net.rx_xsk) \(.net.rx_udp - .net.rx_probes - ([.net.verdict.FIREWALL, .uptime_ms / 1000 | floor] | min)) \(.net.mode)"'
}

# Load on the volume with each block verified, and how long the longest request took, into $longest_ms:
# fio_verify SECONDS [OPTION...]
fio_verify() {
	local out=$run/fio.json status=0
	timeout -s KILL $(($1 + 30)) fio --name=verify --ioengine=nbd --uri="$uri" --rw=randrw --bsrange=4k-64k \
		--blockalign=4k --iodepth=8 --size=32M --verify=crc32c --verify_fatal=1 --verify_backlog=64 \
		--verify_state_save=0 --time_based --runtime="$1" --eta=never --output-format=json \
		--output="$out" "${@:2}" || status=$?
	case $status in
	0) ;;
	137) fail "requests hang: fio was to take $1 s and had no end after $(($1 + 30)) s" ;;
	*) fail "fio: an error or wrong data: $(grep -v '^[ {}]' "$out" | tail -n 5)" ;;
	esac
	read_longest
	[ "$fio_wrote" -gt 0 ] || fail "fio wrote nothing in $1 s"
}

read_longest() {
	longest_ms=$(jq '[.jobs[0].read, .jobs[0].write | .clat_ns.max] | max / 1e6 | floor' "$run/fio.json")
	fio_wrote=$(jq '.jobs[0].write.total_ios' "$run/fio.json")
}

# Until killed, print the time and how late a short sleep has ended, in ms. At real-time priority no daemon delays it,
# but a host that withholds the CPU from the VM does.
watch_stalls() {
	local self=$BASHPID before now
	chrt -f -p 1 "$self"
	while :; do
		before=${EPOCHREALTIME/[.,]/}
		read -rt 0.025 || true
		now=${EPOCHREALTIME/[.,]/}
		echo $((now / 1000)) $(((now - before) / 1000 - 25))
	done <> <(:)
}

# As fio_verify, and no request waits long while the VM runs: fio_without_pause WHEN SECONDS
fio_without_pause() {
	local watcher stalled_ms
	watch_stalls >"$run/stalls" &
	watcher=$!
	fio_verify "$2"
	kill $watcher || fail "$1: stalls of the VM were not measured"
	stalled_ms=$(awk -v span="$longest_ms" '{ at[NR] = $1; sum += late[NR] = $2
		while (at[gone + 1] < $1 - span) sum -= late[++gone]
		if (sum > most) most = sum } END { print most + 0 }' "$run/stalls")
	note "$1: in $longest_ms ms, the VM stalled for up to $stalled_ms ms"
	[ $((longest_ms - stalled_ms)) -le $pause_max_ms ] || fail "$1: a request took $longest_ms ms"
}
