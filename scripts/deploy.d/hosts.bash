# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash disable=SC2154 # scripts/deploy sets the options
# The hosts of scripts/deploy: what they report, and their packages.

CLOCK_SKEW_S=5 # as xbd cluster join allows
DISKS_MAX=128
hosts=()
declare -A disks=() lacks_packages=()

# add_host [USER@]HOST[:PORT][:DISK,...]
add_host() {
	local host=$1 list='' name number=''
	[[ ! $1 =~ ^(.+):(/.*|witness)$ ]] || host=${BASH_REMATCH[1]} list=${BASH_REMATCH[2]}
	name=$host
	[[ ! $host =~ ^([^:]+|.*\]):([1-9][0-9]{0,4})$ ]] || name=${BASH_REMATCH[1]} number=${BASH_REMATCH[2]}
	name=${name//[][]/}
	[ -n "$number" ] || host=$name
	[[ $name =~ ^([A-Za-z0-9_.-]+@)?([A-Za-z0-9_][A-Za-z0-9_.-]*|[0-9a-fA-F]*:[0-9a-fA-F]*:[0-9a-fA-F:.]*)$ &&
		${number:-0} -lt 65536 ]] ||
		usage_error "$1: expected HOST[:PORT][:DISK], with the disk's whole path, such as host1:/dev/nvme0n1"
	[[ $list =~ ^(witness|/[^,[:space:]]+(,/[^,[:space:]]+)*)?$ ]] ||
		usage_error "$1: expected the whole paths of disks, separated by commas"
	[[ $list != witness || " ${disks[*]} " != *' witness '* ]] || usage_error "$1: a cluster needs only one witness"
	if [ -z "${disks[$host]+set}" ]; then
		hosts+=("$host")
		set_destination "$host" "$name" "$number"
	elif [[ -z $list || -z ${disks[$host]} || "$list ${disks[$host]}" = *witness* ]]; then
		usage_error "$host is named twice"
	fi
	disks[$host]+=${disks[$host]:+,}$list
	list=${disks[$host]//[^,]/}
	[ ${#list} -lt $DISKS_MAX ] || usage_error "$host: a host has at most $DISKS_MAX disks"
}

# fact HOST KEY: the values that inspect.sh has printed.
fact() {
	sed -n "s/^$2=//p" "$work/facts-$1"
}

is_member() {
	[ -n "$(fact "$1" cluster)" ]
}

unfit() {
	say "$1: $2"
	problems=$((problems + 1))
}

stop_if_unfit() {
	[ "$problems" = 0 ] || die "nothing was changed"
}

# The time is the host's lead over this machine.
inspect() {
	local list
	IFS=, read -ra list <<<"${disks[$1]#witness}"
	if connect "$1" &&
		on "$1" sh -s -- "$LOCK" "$bytes" "$force" "${list[@]}" <"$tree/scripts/deploy.d/inspect.sh" >"$work/facts-$1" &&
		[ -n "$(fact "$1" time)" ]; then
		echo "lead=$(($(fact "$1" time) - EPOCHSECONDS))" >>"$work/facts-$1"
	else
		echo "problem=cannot run commands there by SSH as ${destination[$1]}: it needs root, or sudo without a password" \
			>"$work/facts-$1"
	fi
}

# compare HOST OTHER
compare() {
	local lead=$(($(fact "$1" lead) - $(fact "$2" lead)))
	[ "$(fact "$1" name)" != "$(fact "$2" name)" ] ||
		unfit "$1" "$2 has the same host name, $(fact "$1" name): name each machine once, and give each its own name"
	((${lead#-} <= CLOCK_SKEW_S)) || unfit "$1" "its clock is ${lead#-} s from that of $2: synchronize them, as with chrony"
	[[ -z $(fact "$1" cluster) || -z $(fact "$2" cluster) || $(fact "$1" cluster) = $(fact "$2" cluster) ]] ||
		unfit "$1" "it belongs to another cluster than $2: see \"Starting over\" in xbd(7)"
}

# check_version HOST NAMED-MEMBERS: an upgrade must reach all members. They are counted, as a cluster can rename them.
check_version() {
	local name
	[ "$(fact "$1" architecture)" = "$architecture" ] ||
		unfit "$1" "it is $(fact "$1" architecture), and the packages are for $architecture"
	for name in $(fact "$1" package); do
		[[ -z $packages || -n $(compgen -G "$packages/${name}_*.deb") ]] || unfit "$1" "it has $name, which $packages lacks"
	done
	if dpkg --compare-versions "$(fact "$1" version)" gt "$version"; then
		unfit "$1" "it has the later version $(fact "$1" version): deploy that version or a later one"
	elif [[ $(fact "$1" member | wc -l) -gt $2 && $(fact "$1" version) != "$version" ]]; then
		unfit "$1" "this upgrades it from $(fact "$1" version): name all hosts of its cluster: $(fact "$1" member | xargs)"
	fi
}

# check_stores HOST NAMED-MEMBERS: the --force of a join would overwrite a store of another cluster.
check_stores() {
	local stores
	stores=$(fact "$1" store | xargs)
	[[ -n $stores && -z $(fact "$1" cluster) ]] || return 0
	if [[ $2 = 0 && -z $(fact "$1" unfinished) ]]; then
		unfit "$1" "$stores has an xbd store: name a host of its cluster too, see \"xbd cluster init --adopt\", or erase it with \"blkdiscard -z -l 1M DISK\""
	elif [ -n "$(fact "$1" overwrites)" ]; then
		unfit "$1" "$stores has an xbd store: add the disks that need --force in a second run"
	fi
}

check_hosts() {
	local host other line reached=() members=0 system
	problems=0
	# shellcheck source=/dev/null
	system=$(. "${XBD_OS_RELEASE:-/etc/os-release}" && echo "${ID:-} ${VERSION_ID:-}")
	for host in "${hosts[@]}"; do
		inspect "$host"
		while read -r line; do
			unfit "$host" "$line"
		done < <(fact "$host" problem)
		[ -n "$(fact "$host" time)" ] || continue
		[[ -n $packages || $(fact "$host" system) = "$system" ]] ||
			unfit "$host" "it runs $(fact "$host" system), and this machine builds packages for $system: deploy from such a machine"
		for other in "${reached[@]}"; do
			compare "$host" "$other"
		done
		reached+=("$host")
		! is_member "$host" || members=$((members + 1))
		[[ ${disks[$host]} != witness || $(fact "$host" role) =~ ^(witness)?$ ]] ||
			unfit "$host" "it is a member, but no witness: omit \":witness\", or first see \"xbd cluster remove\""
	done
	for host in "${reached[@]}"; do
		check_version "$host" "$members"
		check_stores "$host" "$members"
	done
	[[ $members != 0 || ${#hosts[@]} -gt 1 || $problems != 0 ]] ||
		unfit "$host" "it is in no cluster: to add it to one, name a member too; for a cluster of one host, use \"xbd cluster init\""
	stop_if_unfit
}

# Those of a server, and all others of xbd that the host has.
list_packages() {
	local name
	for name in $({ printf '%s\n' xbd xbd-node xbd-cluster && fact "$1" package; } | sort -u); do
		basename "$packages/${name}"_*.deb
	done
}

# install_on HOST [--simulate]: only the host deletes its copy, after apt has ended. install.sh arrives last.
install_on() {
	# shellcheck disable=SC2016
	local files script=('dir=$(mktemp -d /run/xbd-deploy.XXXXXX) || exit;'
		'tar -C "$dir" -xm --no-same-owner && flock --close '"$LOCK"' sh "$dir/install.sh" "$@";'
		'status=$?; rm -rf "$dir"; exit $status')
	mapfile -t files < <(list_packages "$1")
	tar -c -C "$(realpath "$packages")" "${files[@]}" -C "$tree/scripts/deploy.d" install.sh |
		on "$1" sh -c "${script[*]}" sh "${@:2}" >"$work/apt"
}

# A tree with uncommitted changes has the version of its last commit, so the contents decide.
is_current() {
	local file
	[[ $(fact "$1" version) = "$version" && -z $(fact "$1" interrupted) ]] || return 1
	for file in $(list_packages "$1"); do
		dpkg-deb --info "$packages/$file" md5sums >"$work/sums" 2>/dev/null || true
		on "$1" dpkg-query --control-show "${file%%_*}" md5sums </dev/null 2>/dev/null | cmp -s - "$work/sums" || return 1
	done
}

check_packages() {
	local host
	for host in "${hosts[@]}"; do
		! is_current "$host" || continue
		lacks_packages[$host]=1
		install_on "$host" --simulate || unfit "$host" "cannot copy or install the packages: $(cat "$work/apt")"
	done
	stop_if_unfit
}

install_packages() {
	[ -n "${lacks_packages[$1]:-}" ] || return 0
	step "$1 installs the packages"
	install_on "$1" || {
		cat "$work/apt" >&2
		return 1
	}
}
