# SPDX-License-Identifier: BSD-2-Clause
client_deps = [config, keys, meta, admin, coordinator, net, io]
lib_client = static_library('xbd_client', 'client.c', 'event_log.c', 'growth.c', 'moves.c', 'node_address.c', 'nodes.c', 'plan.c',
    'record_watch.c', 'relay.c', 'report.c', 'request_queue.c', 'serving.c', 'standby.c', 'status.c', 'transport.c',
    include_directories: inc, dependencies: client_deps)
client = declare_dependency(link_with: lib_client, include_directories: inc, dependencies: client_deps)
