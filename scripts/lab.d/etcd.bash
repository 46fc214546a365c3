# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# etcd for the records of a lab: three members, each on a host of its own, with their data beside the
# disks of the nodes.

etcd_hosts() {
	[ "$records" = file ] || printf 'etcd%s\n' 1 2 3
}

# etcd_url HOST PORT
etcd_url() {
	printf 'http://%s.%s:%s' "$net_prefix4" "$(net_number "$1")" "$2"
}

etcd_urls() {
	printf '%s,%s,%s' "$(etcd_url etcd1 2379)" "$(etcd_url etcd2 2379)" "$(etcd_url etcd3 2379)"
}

# Does not wait: a member serves only once a second one runs.
etcd_start() {
	local h members=''
	! proc_lives "$1" || return 0
	for h in $(etcd_hosts); do
		members+=${members:+,}$h=$(etcd_url "$h" 2380)
	done
	proc_spawn "$1" etcd --name "$1" --data-dir "$disks/$1" --initial-cluster "$members" \
		--listen-peer-urls "$(etcd_url "$1" 2380)" --initial-advertise-peer-urls "$(etcd_url "$1" 2380)" \
		--listen-client-urls "$(etcd_url "$1" 2379)" --advertise-client-urls "$(etcd_url "$1" 2379)" \
		--auto-compaction-retention 1h --logger zap --log-level warn
}

# ... and wait until the records can be read, at most a minute.
etcd_start_all() {
	local h end=$((SECONDS + 60))
	[ "$records" != file ] || return 0
	for h in $(etcd_hosts); do
		etcd_start "$h"
	done
	until xbd_at export node list >>"$state/log/setup" 2>&1; do
		[ $SECONDS -lt $end ] || proc_failed etcd1 "etcd does not serve after a minute" || return 1
		sleep 0.1
	done
}

# etcd_settings [SUFFIX]: of the cache directory
etcd_settings() {
	printf 'etcd = { copy_dir = "%s/copies%s"; };' "$state" "${1:-}"
}

cmd_to_etcd() {
	local h
	lock
	[ "$records" = file ] || die "the metadata of lab $lab is already in etcd"
	command -v etcd >/dev/null || die "etcd is not installed: run scripts/deps"
	records=etcd
	save
	for h in $(etcd_hosts); do
		net_add_host "$h"
	done
	printf '%s\n' "$(etcd_settings)" >>"$state/xbd.conf"
	proc_stop manager export
	start_export export
	sed -i "s|^meta = .*|meta = \"etcd:$(etcd_urls)\";|" "$state/xbd.conf"
	etcd_start_all
	setup meta copy "$state/meta" "etcd:$(etcd_urls)"
	[ "$manager" = 0 ] || start_host manager
}
