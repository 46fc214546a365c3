# SPDX-License-Identifier: BSD-2-Clause
host_deps = [config, health, net, placement, store, dep_blkid, dep_jansson]
lib_host = static_library('xbd_host', 'addresses.c', 'apply.c', 'apply_log.c', 'content.c', 'disks.c', 'divide.c',
    'check.c', 'nic_file.c', 'nic_record.c', 'nic_wishes.c', 'nics.c', 'owner.c',
    'flush_time.c', 'host.c', 'inventory.c', 'known.c', 'marker.c', 'prewrite.c', 'record.c', 'settings.c', 'steer.c',
    'serial.c', 'signatures.c', 'steer_card.c', 'tree.c', include_directories: inc, dependencies: host_deps)
host = declare_dependency(link_with: lib_host, include_directories: inc, dependencies: host_deps)
