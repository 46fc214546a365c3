# SPDX-License-Identifier: BSD-2-Clause
block_request_src = files('pool.c', 'turns.c', 'merge.c', 'limit.c', 'order.c', 'path_end.c', 'hold.c', 'part.c',
    'extents.c', 'device.c', 'path.c')
# A writer's record takes memory at a connection or a handover, but never for a request.
block_writer_src = files('writer.c')
block_src = block_request_src + block_writer_src
lib_block = static_library('xbd_block', block_src, include_directories: inc, dependencies: base,
    override_options: datapath)
block = declare_dependency(link_with: lib_block, include_directories: inc, dependencies: base)
