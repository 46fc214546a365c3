# SPDX-License-Identifier: BSD-2-Clause
block_memory = static_library('block_memory', 'memory.c', dependencies: [block, io])
foreach name : ['pool', 'requests', 'hold', 'limit', 'merge']
    test('block-' + name,
        executable('test_block_' + name, 'test_' + name + '.c', 'null_frontend.c', link_with: block_memory,
            dependencies: [block, io, dep_cmocka]),
        suite: 'unit', timeout: 60)
endforeach
