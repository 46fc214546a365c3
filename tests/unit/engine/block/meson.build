# SPDX-License-Identifier: BSD-2-Clause
block_memory = static_library('block_memory', 'memory.c', dependencies: [block, io])
null_frontend = files('null_frontend.c')
foreach name : ['requests', 'hold', 'order', 'limit', 'merge', 'turns', 'writer']
    test('block-' + name,
        executable('test_block_' + name, 'test_' + name + '.c', null_frontend, link_with: block_memory,
            dependencies: [block, io, dep_cmocka]),
        suite: 'unit', timeout: 60)
endforeach
test_pool = executable('test_block_pool', 'test_pool.c', dependencies: [block, io, large_pages, dep_cmocka])
foreach kib : page_sizes
    test('block-pool-' + kib + 'k', test_pool, env: {'XBD_PAGE_KIB': kib}, suite: 'unit', timeout: 60)
endforeach
