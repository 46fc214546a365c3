# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# The checker as the guest of a virtual machine: QEMU stands between it and the export, and connects again when the
# export restarts. So every error that the checker counts is one that a user would see. A test sources lib.bash
# first, then this, and gives $guest_socket to load_begin.

guest_socket=$tmp/guest.sock

# guest_connect SOCKET-OF-THE-EXPORT
guest_connect() {
	# It would not end on SIGTERM while it waits for an export that is gone.
	setpriv --pdeathsig KILL qemu-nbd --persistent --shared=2 --export-name=vol0 --socket="$guest_socket" --image-opts \
		"driver=nbd,server.type=unix,server.path=$1,export=vol0,reconnect-delay=120" >"$tmp/qemu" 2>&1 &
	wait_until 60 test -S "$guest_socket" || fail "QEMU does not open the volume: $(cat "$tmp/qemu")"
}

# As load_end, but no request may have failed: guest_end WHAT. Adds its longest wait to $tmp/pauses.
guest_end() {
	local said
	load_end >"$tmp/guest"
	said=$(cat "$tmp/guest")
	[[ $said = *' 0 errors, 1 connections,'* ]] || fail "$1: the client saw errors: $said"
	note "$1: ${said#*: *: }"
	awk '{print $(NF - 1)}' "$tmp/guest" >>"$tmp/pauses"
}
