#!/bin/bash
# SPDX-License-Identifier: BSD-2-Clause
# The script of an NVMe client refuses exactly those machines that lack what it needs.
set -eu
script=$(dirname "$0")/../../../user/cmd/client/nvme.sh
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
parameters=$dir/sys/module/nvme_core/parameters
bad=0

mkdir -p "$dir/bin" "$dir/etc/nvme"
echo nqn >"$dir/etc/nvme/hostnqn"
cat >"$dir/bin/nvme" <<'END'
#!/bin/sh
printf 'nvme version %s (git 1)\nlibnvme version 1.3 (git 1.3)\n' "$VERSION"
END
chmod +x "$dir/bin/nvme"
ln -s /bin/true "$dir/bin/modprobe"
ln -s /bin/true "$dir/bin/tlshd"
sed -n '/^fail()/,/^}/p; /^check_machine()/,/^}/p' "$script" | sed -E "s, /(sys|etc)/, $dir/\1/,g" >"$dir/check"
echo 'check_machine; echo accepted' >>"$dir/check"

# expect TEXT VERSION KEYS PARAMETER=VALUE...
expect() {
	local parameter said

	rm -rf "$parameters"
	mkdir -p "$parameters"
	for parameter in "${@:4}"; do
		echo "${parameter#*=}" >"$parameters/${parameter%=*}"
	done
	said=$(PATH=$dir/bin:$PATH VERSION=$2 keys=$3 nqn=nqn secret='' sh -eu "$dir/check" 2>&1) || true
	[[ $said = *"$1"* ]] || { echo "FAIL: ${*:2}: \"$said\", expected \"$1\""; bad=1; }
}

expect accepted 2.3 '' iopolicy=numa multipath=Y
expect accepted 2.11 '' iopolicy=numa
expect 'multipath is off' 2.11 '' iopolicy=numa multipath=N
expect 'no NVMe multipath' 2.11 '' io_timeout=30
expect 'version 2.9' 2.8 key iopolicy=numa
for version in 2.9.1 2.13 3.0; do
	expect accepted $version key iopolicy=numa
done
exit $bad
