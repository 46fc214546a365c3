# SPDX-License-Identifier: BSD-2-Clause
metrics_deps = [observe, peers, dep_jansson]
lib_metrics = static_library('xbd_metrics', 'tables.c', 'family.c', 'cluster.c', 'counters.c', 'hosts.c', 'state.c',
    'metrics.c', 'http.c', 'server.c', 'page.c', 'page_command.c', 'page_history.c', 'page_load.c', 'page_share.c',
    'page_files.c', 'volume_rates.c',
    include_directories: inc, dependencies: metrics_deps)
metrics = declare_dependency(link_with: lib_metrics, include_directories: inc, dependencies: metrics_deps)
