# SPDX-License-Identifier: BSD-2-Clause
lib_health = static_library('xbd_health', 'backups.c', 'clients.c', 'cluster.c', 'daemon.c', 'etcd.c', 'finding.c', 'hosts.c',
    'keys.c', 'limit.c', 'loss.c', 'managers.c', 'network.c', 'notify.c', 'notify_json.c', 'ranges.c', 'relay.c', 'reopen.c',
    'slow.c', 'status.c',
    include_directories: inc, dependencies: [base, dep_jansson])
health = declare_dependency(link_with: lib_health, include_directories: inc, dependencies: [base, dep_jansson])
