# SPDX-License-Identifier: BSD-2-Clause
view_model = static_library('view_model', 'model.c', dependencies: [view, dep_cmocka])
foreach name : ['changes', 'faults']
    test('view-' + name,
        executable('test_view_' + name, 'test_' + name + '.c', link_with: view_model, dependencies: [view, dep_cmocka]),
        suite: 'unit')
endforeach
