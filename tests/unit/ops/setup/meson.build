# SPDX-License-Identifier: BSD-2-Clause
setup_format_mocks = []
foreach name : ['fallocate64', 'io_disk_open', 'prewrite_file', 'prewrite_helps', 'store_new', 'xbd_random',
        'xbd_uuid_random']
    setup_format_mocks += '-Wl,--wrap=' + name
endforeach
test('setup-format', executable('test_setup_format', 'test_format.c', include_directories: inc,
    link_args: setup_format_mocks, dependencies: [setup, dep_cmocka]), suite: 'unit')
