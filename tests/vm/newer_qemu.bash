# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash disable=SC2034

# choose_qemu THIS-DIRECTORY: changes $emulator if the installed QEMU is older than 8.0, which added the igb NIC.
choose_qemu() {
	local newer
	! qemu-system-x86_64 -device help 2>&1 | grep '"igb"' >/dev/null || return 0
	newer=$("$1/get" qemu)
	emulator=(env LD_LIBRARY_PATH="$newer/usr/lib/x86_64-linux-gnu" "$newer/usr/bin/qemu-system-x86_64"
		-L "$newer/usr/share/qemu" -L "$newer/usr/share/seabios")
}
