# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['list', 'primitives']
    test('base-' + name,
        executable('test_base_' + name, 'test_' + name + '.c', dependencies: [base, dep_cmocka]),
        suite: 'unit')
endforeach
