# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['diagnose', 'etcd', 'hosts', 'levels', 'limit', 'loss', 'notify', 'relay', 'reopen']
    test('health-' + name, executable('test_health_' + name, 'test_' + name + '.c', include_directories: inc,
        dependencies: [health, dep_cmocka]), suite: 'unit')
endforeach
test('health-every_finding', executable('test_health_every_finding', 'test_every_finding.c', include_directories: inc,
    dependencies: [open_volume, control, dep_cmocka]), suite: 'unit', timeout: 120)
test('health-findings_are_documented', find_program('findings_are_documented.py'), args: [xbd], suite: 'unit')
