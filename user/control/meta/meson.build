# SPDX-License-Identifier: BSD-2-Clause
meta_deps = [config, io_file, dep_jansson, dep_crypto, dependency('threads'), dependency('dl')]
lib_meta = static_library('xbd_meta', 'addresses.c', 'networks.c', 'volume_record.c',
    'backups.c', 'clients.c', 'codec.c', 'copy.c', 'etcd.c', 'etcd_check.c', 'etcd_client.c', 'etcd_dump.c',
    'etcd_lock.c', 'etcd_login.c', 'etcd_members.c', 'etcd_message.c', 'etcd_settings.c', 'etcd_txn.c',
    'etcd_watch.c',
    'events.c', 'fields.c', 'file.c', 'file_lock.c', 'file_record.c', 'file_scan.c', 'file_txn.c',
    'http.c', 'intent.c',
    'follow.c', 'holder.c', 'intent_codec.c', 'last_copy.c', 'lock.c', 'meta.c',
    'move.c', 'origin.c', 'place.c', 'relay.c', 'revision.c', 'schedules.c', 'shard_ids.c', 'snapshot.c', 'settings.c',
    'scan.c', 'sites.c', 'table.c', 'txn.c',
    include_directories: inc, dependencies: [meta_deps, dep_curl])
meta = declare_dependency(link_with: lib_meta, include_directories: inc, dependencies: meta_deps)
