# SPDX-License-Identifier: BSD-2-Clause
lib_device = static_library('xbd_device', 'device.c', 'kernel.c', 'map.c', 'nbd.c', 'partitions.c',
    'holders.c', 'release.c', 'system_files.c', 'table.c', 'tools.c', 'ublk.c', 'ublk_control.c', include_directories: inc,
    dependencies: [config, io, nbd])
device = declare_dependency(link_with: lib_device, include_directories: inc, dependencies: [config, io, nbd])
