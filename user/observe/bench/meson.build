# SPDX-License-Identifier: BSD-2-Clause
bench_deps = [library_static, ops, health, io, trace]
lib_bench = static_library('xbd_bench', 'cluster.c', 'load.c', 'meter.c', 'raw.c', 'worker.c',
    include_directories: inc, dependencies: bench_deps)
benchmarks = declare_dependency(link_with: lib_bench, include_directories: inc, dependencies: bench_deps)
