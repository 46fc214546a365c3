# SPDX-License-Identifier: BSD-2-Clause
volume_deps = [control, view, config, keys, meta, admin, book, coordinator, direct, block, net, io]
lib_volume = static_library('xbd_volume', 'volume.c', 'base.c', 'book.c', 'boot_watch.c', 'mirror_gate.c',
    'direct.c', 'event_log.c', 'give_way.c', 'growth.c', 'hub.c', 'lane.c', 'local_disk.c',
    'moves.c', 'node_address.c', 'nodes.c', 'notice.c', 'plan.c',
    'reader.c', 'view_lookup.c', 'snapshot.c', 'record_read.c', 'record_shared.c', 'record_thread.c', 'record_watch.c', 'relay.c',
    'handover.c', 'request_queue.c', 'resume.c', 'state.c', 'standby.c', 'standby_query.c',
    'standby_report.c', 'status.c', 'stop.c', 'transport.c', 'use.c',
    'writers.c',
    include_directories: inc, dependencies: volume_deps, override_options: datapath)
open_volume = declare_dependency(link_with: lib_volume, include_directories: inc, dependencies: volume_deps)
