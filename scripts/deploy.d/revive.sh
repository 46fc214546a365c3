# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh
# Runs on a host of scripts/deploy after a purge, and starts what the metadata and the stores need.
set -e
for file in /etc/xbd/node/*.conf; do
	[ ! -e "$file" ] || systemctl --quiet enable --now --no-block "xbdd@$(basename "$file" .conf)"
done
systemctl --quiet enable --now --no-block xbd-etcd xbd-agent
rm /etc/xbd/cluster/purged
