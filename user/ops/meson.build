# SPDX-License-Identifier: BSD-2-Clause
ops_src = files(
    'child.c',
    'maintain.c',
    'next_step.c',
    'op.c',
    'owner.c',
    'owner_change.c',
    'pin.c',
    'snapshot_limits.c',
    'unit.c',
)
subdir('volume')
subdir('clients')
subdir('snapshot')
subdir('move')
subdir('node')
subdir('stream')
subdir('backup')
subdir('mirror')
subdir('manager')

ops_deps = [control, open_volume, stream_format]
lib_ops = static_library('xbd_ops', ops_src, include_directories: inc, dependencies: ops_deps)
ops = declare_dependency(link_with: lib_ops, include_directories: inc, dependencies: ops_deps)
