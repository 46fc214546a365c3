# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Two labs, the sites a and b, joined by SSH. A test sources lib.bash first, then this.
# Their exporting hosts are site-a and site-b. Each runs sshd, and has its own /etc and home directory.
# A volume has one model (clones.bash) for both sites, and is open at one of them at a time.

# shellcheck source=tests/system/clones.bash
. "$tree/tests/system/clones.bash"

sshd=$(command -v sshd) || skip "no sshd: run scripts/deps"
lab_prefix=$lab_name
declare -A sshd_of=() address_of=([a]=198.19.0.1 [b]=198.19.0.2) peer_of=([a]=b [b]=a)
declare -A build_of=([a]=$build [b]=$build)

# use_site SITE: all helpers now act on it. $other is the other one.
use_site() {
	site=$1 other=${peer_of[$1]} lab_name=$lab_prefix$1
	build=${build_of[$1]}
	export XBD_BUILD=$build
	state=/run/xbd-lab/$lab_name
	on_host=(nsenter --target "${sshd_of[$1]:-}" --net --mount --wd="$tmp" --
		env -u SSH_AUTH_SOCK "HOME=$tmp/$1/root" "PATH=$build/user/cmd:$PATH")
}

# at SITE COMMAND...
at() {
	local site other lab_name state on_host build XBD_BUILD
	use_site "$1"
	"${@:2}"
}

# Passes the exit status on to `cleanup`, which removes the current site.
remove_other_site() {
	local status=$?
	set +e
	[[ $status = 0 || $status = 77 ]] || at "$other" show_logs
	at "$other" lab down
	return $status
}
use_site a
trap 'remove_other_site; cleanup' EXIT

xbd() {
	timeout 150 "${on_host[@]}" "${programs:-$build}/user/cmd/xbd" "$@"
}

spawn_xbd() {
	"${on_host[@]}" "${programs:-$build}/user/cmd/xbd" "$@" &
}

# Starts the manager, and the daemons that were killed.
start_site() {
	local daemon
	for daemon in "$state"/pid/[1-9] manager; do
		"${on_host[@]}" "$tree/scripts/lab" --name "$lab_name" start "${daemon##*/}"
	done
}

# Root can log in at both hosts, as an operator would.
write_host_files() {
	local etc=$tmp/$site/etc home=$tmp/$site/root
	mkdir -p "$etc"/{xbd,ssh} "$home/.ssh" "$tmp/$site"/{work,run/{sshd,netns,xbd-lab}}
	chmod -R 755 "$tmp/$site"
	ln -s "$state/xbd.conf" "$etc/xbd/xbd.conf"
	printf '%s\n' "root:x:0:0::$home:/bin/sh" "$(getent passwd sshd)" >"$etc/passwd"
	echo 'root:*:::::::' >"$etc/shadow"
	: >"$etc/ssh/ssh_config"
	printf '%s site-%s\n' "${address_of[a]}" a "${address_of[b]}" b >"$etc/hosts"
	cat >"$etc/ssh/sshd_config" <<-END
		ListenAddress ${address_of[$site]}
		HostKey $tmp/host-key
		PidFile none
		SetEnv PATH=$build/user/cmd:/usr/bin:/bin
	END
	install -m 600 "$tmp/operator-key" "$home/.ssh/id_ed25519"
	install -m 600 "$tmp/operator-key.pub" "$home/.ssh/authorized_keys"
	echo "site-$other $(<"$tmp/host-key.pub")" >"$home/.ssh/known_hosts"
}

# The host's mounts last as long as its sshd.
start_sshd() {
	write_host_files
	lab enter export sh -c "ip address add ${address_of[$site]}/30 dev wan && ip link set wan up"
	# shellcheck disable=SC2016
	nsenter --net="/run/netns/xbdlab-$lab_name-export" -- unshare --mount --propagation slave sh -ec '
		mount -n -t overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" overlay /etc
		mount -n --bind "$1/etc/xbd" /etc/xbd
		mount -n --rbind /run/netns "$1/run/netns"
		mount -n --bind /run/xbd-lab "$1/run/xbd-lab"
		mount -n --rbind "$1/run" /run
		exec "$2" -D -e' - "$tmp/$site" "$sshd" >"$state/log/sshd" 2>&1 &
	sshd_of[$site]=$!
	disown
	wait_until 60 grep -qs 'Server listening' "$state/log/sshd" || fail "sshd does not start"
}

# sites_up OPTION...: of `lab up`. Both sites have a manager, and vol0 is not exported.
sites_up() {
	local s
	ssh-keygen -q -t ed25519 -N '' -f "$tmp/host-key"
	ssh-keygen -q -t ed25519 -N '' -f "$tmp/operator-key"
	for s in a b; do
		at $s lab_up "$@"
	done
	ip link add wan netns "xbdlab-${lab_prefix}a-export" type veth peer name wan netns "xbdlab-${lab_prefix}b-export"
	for s in b a; do
		use_site $s
		stop_daemon export
		start_sshd
		use_site $s
		start_site
	done
}

# set_link up|down: between the sites.
set_link() {
	"${on_host[@]}" ip link set wan "$1"
}

# Like a power cut. Only the listening sshd survives, behind a link that is down.
kill_site() {
	local namespace pids=()
	for namespace in "/run/netns/xbdlab-$lab_name"-*; do
		mapfile -t -O ${#pids[@]} pids < <(ip netns pids "${namespace##*/}" | grep -vx "${sshd_of[$site]}")
	done
	set_link down
	{
		kill -KILL "${pids[@]}" || true # some have ended since
		wait "${pids[@]}" || true
	} 2>/dev/null
}

# add_mirror VOLUME... OPTION...: from this site, with the way back and the first copy.
add_mirror() {
	xbd mirror add "$@" --via "ssh site-$other"
	xbd mirror sync "$1"
	at "$other" xbd mirror add "$1" --via "ssh site-$site"
}

# mirror_is FILTER: a jq condition on every mirrored volume of this site.
mirror_is() {
	xbd mirror list --json | jq -e ".mirrors | length > 0 and all($1)" >/dev/null
}

# is_shown_as VOLUME STATE: in the exports of xbd status.
is_shown_as() {
	grep -E "^$1 +$2 " <<<"$(xbd status)"
}

# Waits until the manager has copied all writes so far to the other site.
await_copy() {
	wait_until 120 at "$other" mirror_is ".role == \"secondary\" and .time_ms > $(date +%s%3N)" ||
		fail "site $other gets no new copy: $(xbd mirror list)"
}

# write_random VOLUME OFFSET LENGTH
write_random() {
	head -c "$3" /dev/urandom >"$tmp/random"
	change "$1" "write -s $tmp/random $2 $3"
}

# check_snapshot VOLUME@NAME MODEL: by a clone.
check_snapshot() {
	xbd volume clone "$1" probe
	cp "$2" "$tmp/probe.img"
	check probe "snapshot $1 at site $site"
	delete_volume probe
}
