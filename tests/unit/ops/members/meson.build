# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['plan', 'admission', 'pki']
    test('members-' + name, executable('test_members_' + name, 'test_' + name + '.c', include_directories: inc,
        dependencies: [members, dep_cmocka]), suite: 'unit')
endforeach
