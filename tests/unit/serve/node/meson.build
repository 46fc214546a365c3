# SPDX-License-Identifier: BSD-2-Clause
test('node-locate', executable('test_node_locate', 'test_locate.c', include_directories: inc,
    dependencies: [node, dep_cmocka]), suite: 'unit')
