# SPDX-License-Identifier: BSD-2-Clause
lib_base = static_library('xbd_base', 'assert.c', 'crc32c.c', 'disk_watch.c', 'error.c', 'latency.c',
    include_directories: inc, dependencies: dep_isal)
base = declare_dependency(link_with: lib_base, include_directories: inc, dependencies: dep_isal)
