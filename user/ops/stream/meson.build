# SPDX-License-Identifier: BSD-2-Clause
stream_format_src = files('format.c')
lib_stream_format = static_library('xbd_stream_format', stream_format_src,
    include_directories: inc, dependencies: [config, dep_crypto])
stream_format = declare_dependency(link_with: lib_stream_format, include_directories: inc,
    dependencies: [config, dep_crypto])

ops_src += files('abort.c', 'admit.c', 'changes.c', 'compare.c', 'keys.c', 'layers.c', 'pipe.c', 'receive.c', 'send.c',
    'target.c', 'target_book.c', 'verify.c')
