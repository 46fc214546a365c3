# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['device', 'kernel', 'table']
    test('device-' + name,
        executable('test_device_' + name, 'test_' + name + '.c', dependencies: [device, dep_cmocka]),
        suite: 'unit', timeout: 60)
endforeach
