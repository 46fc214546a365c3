# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Encrypted volumes in a lab. A test sources lib.bash first, then this.

state=/run/xbd-lab/$lab_name
keys=$tmp/keys
# shellcheck disable=SC2034
key_setting="volume_key = \"$keys\";"
secret='a secret that no store may hold'
mkdir -m 700 "$keys"

new_key() {
	(umask 077 && head -c 32 /dev/urandom | base64 >"$1")
}

xbd() {
	timeout 60 nsenter --net="/run/netns/xbdlab-$lab_name-export" -- "${programs:-$build}/user/cmd/xbd" \
		--config "$state/xbd.conf" "$@"
}

# refused REGEX WORDS...
refused() {
	! xbd "${@:2}" >"$tmp/out" 2>&1 || fail "xbd ${*:2} succeeds"
	grep -E -- "$1" "$tmp/out" || fail "xbd ${*:2} does not report '$1': $(cat "$tmp/out")"
}

has_exited() {
	lab status --json | jq -e --arg host "$1" '.hosts[] | select(.name == $host) | .pid | not' >/dev/null
}

# A clean shutdown, unlike `lab kill`.
stop_daemon() {
	kill "$(cut -d ' ' -f 1 "$state/pid/$1")"
	wait_until 60 has_exited "$1" || fail "$1 does not exit"
}

store_of() {
	printf '%s/node%s.store\n' "$(sed -n 's/^disks=//p' "$state/lab.conf")" "$1"
}

# write_secrets SIZE: the volume starts with the content of $tmp/image afterwards.
write_secrets() {
	head -c "$1" <(yes "$secret") >"$tmp/image"
	nbdcopy --flush "$tmp/image" "$uri"
}

# check_image WHEN [URI]
check_image() {
	cmp -n "$(stat -c %s "$tmp/image")" "$tmp/image" <(nbdcopy "${2:-$uri}" - 2>/dev/null) || fail "$1: the data differs"
}

# store_holds NODE TEXT
store_holds() {
	python3 - "$(store_of "$1")" "$2" <<-'END'
		import mmap, sys
		with open(sys.argv[1], "rb") as f:
		    sys.exit(mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ).find(sys.argv[2].encode()) < 0)
	END
}
