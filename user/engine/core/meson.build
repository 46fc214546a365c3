# SPDX-License-Identifier: BSD-2-Clause
lib_core = static_library('xbd_core', 'codec.c', 'congestion.c', 'lease_list.c', 'path_choice.c',
    'path_race.c', 'path_sockets.c', 'path_trial.c', 'read_source.c', 'read_window.c',
    'run.c', 'shutdown.c', 'tags.c', 'window.c', include_directories: inc, override_options: datapath)
core = declare_dependency(link_with: lib_core, include_directories: inc, dependencies: base)
