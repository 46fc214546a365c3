# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Encrypted volumes in a lab. A test sources lib.bash first, then this.

# shellcheck source=tests/system/commands.bash
. "$tree/tests/system/commands.bash"

keys=$tmp/keys
# shellcheck disable=SC2034
key_setting="volume_key = \"$keys\";"
secret='a secret that no store may hold'
mkdir -m 700 "$keys"

new_key() {
	(umask 077 && head -c 32 /dev/urandom | base64 >"$1")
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
