# SPDX-License-Identifier: BSD-2-Clause
lib_base = static_library('xbd_base', 'assert.c', 'crc32c.c', 'disk_watch.c', 'error.c', 'latency.c',
    include_directories: inc, dependencies: dep_isal, override_options: datapath)
base = declare_dependency(link_with: lib_base, include_directories: inc, dependencies: dep_isal)

# A header instead of a compiler option: a new version recompiles only the files that print or compare it.
configure_file(output: 'version.h', configuration: {'XBD_VERSION_TEXT': '"' + meson.project_version() + '"'})
