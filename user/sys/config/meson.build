# SPDX-License-Identifier: BSD-2-Clause
lib_config = static_library('xbd_config', 'addresses.c', 'config.c', 'effect.c', 'host_name.c', 'json_input.c', 'lists.c', 'load.c',
    'memory.c', 'nets.c', 'paths.c', 'queues.c', 'text.c', 'typed.c', 'uuid.c',
    include_directories: inc, dependencies: [base, dep_config, dep_jansson])
config = declare_dependency(link_with: lib_config, include_directories: inc,
    dependencies: [base, dep_config, dep_jansson])
