# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['loop', 'call', 'sleep', 'daemon', 'disk', 'disk_cache', 'file', 'foreign', 'lock', 'clock', 'log', 'parcel', 'process', 'service', 'shmem', 'spin', 'task', 'worker']
    test('io-' + name,
        executable('test_io_' + name, 'test_' + name + '.c', dependencies: [io, dep_cmocka, dependency('threads')]),
        suite: 'unit')
endforeach
test('io-disk-flush', executable('test_io_disk_flush', 'test_disk_flush.c', include_directories: inc,
    dependencies: [base, dep_cmocka]), suite: 'unit')
