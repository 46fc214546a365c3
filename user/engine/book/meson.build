# SPDX-License-Identifier: BSD-2-Clause
book_src = files('ledger.c', 'receive.c', 'blocks.c', 'check.c', 'cuts.c', 'load.c', 'lost.c', 'mirror.c', 'needed.c', 'queue.c', 'take.c',
    'live_base.c', 'pins.c', 'rebase.c', 'writers.c',
    'create.c', 'delete.c', 'hold.c', 'keyring.c', 'keys.c')
lib_book = static_library('xbd_book', book_src, include_directories: inc)
book = declare_dependency(link_with: lib_book, include_directories: inc, dependencies: coordinator)
