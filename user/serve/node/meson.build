# SPDX-License-Identifier: BSD-2-Clause
node_deps = [config, keys, admin, core, store, replica, io, net]
lib_node = static_library('xbd_node', 'admin.c', 'allow.c', 'daemon.c', 'direct.c', 'load.c', 'locate.c', 'machine.c',
    'opening.c', 'search.c', 'service.c', 'store.c', 'turn.c', include_directories: inc, dependencies: node_deps,
    override_options: datapath)
node = declare_dependency(link_with: lib_node, include_directories: inc, dependencies: node_deps)
