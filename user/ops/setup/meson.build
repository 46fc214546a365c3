# SPDX-License-Identifier: BSD-2-Clause
setup_deps = [host, io, members, ops, store]
lib_setup = static_library('xbd_setup', 'format.c', 'join.c', 'member.c', 'offline.c', 'seat.c', 'setup.c',
    include_directories: inc, dependencies: setup_deps)
setup = declare_dependency(link_with: lib_setup, include_directories: inc, dependencies: setup_deps)
