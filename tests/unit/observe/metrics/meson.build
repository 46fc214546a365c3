# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['http', 'metrics', 'server']
    test('metrics-' + name, executable('test_metrics_' + name, 'test_' + name + '.c', include_directories: inc,
        dependencies: [metrics, net, dep_cmocka]), suite: 'unit')
endforeach
test('metrics-page_is_served', find_program('page_is_served'), args: [xbd, xbdd], suite: slow_unit, timeout: 240)
