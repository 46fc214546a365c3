# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Machines for scripts/deploy, which runs on the host 8 of their network. A test sources managed.bash first, then this.

prepare_ssh() {
	ssh-keygen -q -t ed25519 -N '' -f "$tmp/key"
	printf '%s\n' "IdentityFile $tmp/key" 'UserKnownHostsFile /dev/null' 'StrictHostKeyChecking no' 'LogLevel error' \
		'BatchMode yes' >"$tmp/ssh.conf"
	printf 'Host host%s\nHostName 10.0.0.%s\n' 1 1 2 2 3 3 >>"$tmp/ssh.conf"
	net_add_host 8
}

# Fresh ones, with a disk and sshd.
add_ssh_hosts() {
	local m
	for m; do
		machine_add_root "$m"
		[ -e "/run/netns/$(ns_of "$m")" ] || net_add_host "$m"
		machine_add_disk "$m"
		rm "$(root_of "$m")"/root/*.deb
		install -D -m 600 "$tmp/key.pub" "$(root_of "$m")/root/.ssh/authorized_keys"
	done
	boot "$@"
	for m; do
		wait_until 60 machine_run "$m" systemctl is-active --quiet ssh || fail "host$m has no sshd"
	done
}
