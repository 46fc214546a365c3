# SPDX-License-Identifier: BSD-2-Clause
test('vhost-device',
    executable('test_vhost_device', 'test_device.c', 'guest.c', include_directories: include_directories('..'),
        link_with: block_memory, dependencies: [vhost_device, io, dep_cmocka]),
    suite: 'unit')
