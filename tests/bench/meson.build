# SPDX-License-Identifier: BSD-2-Clause
# Measures, tests nothing: run by scripts/bench store.
executable('bench_store', 'bench_store.c', include_directories: inc, dependencies: [store, io])
foreach name : ['bench_tables', 'bench_steady', 'bench_memory']
    executable(name, name + '.c', include_directories: inc, dependencies: [store, io, trace])
endforeach
# The model disk keeps no data, so the checksums of data are constants.
executable('bench_aged', 'bench_aged.c', 'model_disk.c', include_directories: inc, dependencies: store,
    link_args: '-Wl,--wrap=crc32c_block,--wrap=parity_add_and_sum')
# For scripts/bench budget.
executable('floor', 'floor.c', 'floor_nbd.c', include_directories: inc)
# For scripts/bench host.
executable('floor_export', 'floor_export.c', objects: xbd.extract_all_objects(recursive: false),
    include_directories: inc, dependencies: xbd_deps, link_args: '-Wl,--wrap=co_submit')
# For scripts/bench cost.
has_valgrind = cc.has_header('valgrind/callgrind.h')
lockstep = shared_library('lockstep', 'lockstep.c', 'lockstep_bpf.c', include_directories: inc,
    dependencies: [dep_uring, dep_bpf], build_by_default: has_valgrind)
# A RUNPATH lets scripts/bench choose another commit's library. Not every linker writes one by default.
executable('cost_load', 'cost_load.c', link_args: '-Wl,--enable-new-dtags', include_directories: inc, link_with: [lockstep, libxbd],
    build_by_default: has_valgrind)
executable('cost_client', 'cost_client.c', include_directories: inc, link_with: lockstep, build_by_default: has_valgrind)
