# SPDX-License-Identifier: BSD-2-Clause
lib_placement = static_library('xbd_placement', 'capacity.c', 'drop.c', 'majority.c', 'moves.c', 'outage.c',
    'placement.c', 'server.c', 'spread.c', 'target.c',
    include_directories: inc,
    dependencies: base)
placement = declare_dependency(link_with: lib_placement, include_directories: inc,
    dependencies: base)
