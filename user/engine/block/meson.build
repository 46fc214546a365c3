# SPDX-License-Identifier: BSD-2-Clause
block_src = files('pool.c', 'turns.c', 'merge.c', 'limit.c', 'order.c', 'path_end.c', 'hold.c', 'part.c',
    'extents.c', 'device.c', 'path.c', 'writer.c')
lib_block = static_library('xbd_block', block_src, include_directories: inc, dependencies: base)
block = declare_dependency(link_with: lib_block, include_directories: inc, dependencies: base)
