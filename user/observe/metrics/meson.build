# SPDX-License-Identifier: BSD-2-Clause
page_files = custom_target('page_files', output: 'page_files.c', capture: true,
    input: files('page/index.html', 'page/icon.svg', 'page/page.css', 'page/chart.js', 'page/clients.js',
        'page/dom.js', 'page/events.js', 'page/format.js', 'page/health.js', 'page/main.js', 'page/mirrors.js',
        'page/rates.js', 'page/servers.js', 'page/source.js', 'page/volumes.js'),
    command: [files('page/embed_page.py'), '@INPUT@'])

metrics_deps = [observe, peers, dep_jansson]
lib_metrics = static_library('xbd_metrics', 'tables.c', 'family.c', 'cluster.c', 'counters.c', 'hosts.c', 'state.c',
    'metrics.c', 'http.c', 'server.c', 'page.c', 'page_command.c', 'page_history.c', 'page_load.c', 'page_share.c',
    'volume_rates.c', page_files,
    include_directories: inc, dependencies: metrics_deps)
metrics = declare_dependency(link_with: lib_metrics, include_directories: inc, dependencies: metrics_deps)
