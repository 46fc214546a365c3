# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# For tests of a lab with two exporting hosts. A test sources lib.bash first, then this.

state=/run/xbd-lab/$lab_name
# shellcheck disable=SC2034 # for the tests
declare -A sockets=([export]=$state/nbd.sock [export2]=$state/nbd2.sock)

pid_of() {
	cut -d ' ' -f 1 "$state/pid/$1"
}

serves() {
	lab xbd "$1" status vol0 --json | jq -e '.serving' >/dev/null
}

# says HOST TEXT: of its standby
says() {
	lab xbd "$1" status vol0 --json | jq -e --arg text "$2" '.waiting[0].why // "" | contains($text)' >/dev/null
}

await_standby() {
	wait_until 30 says "$1" 'ready to take over' || fail "$1 does not stand by: $(lab xbd "$1" status)"
}
