# SPDX-License-Identifier: BSD-2-Clause
test('direct reads', find_program('../../../control/units/fails_without.sh'), suite: 'unit',
    args: ['DIRECT_WRITE DIRECT_CHANGE DIRECT_EVICT DIRECT_DROP DIRECT_AGAIN DIRECT_HOLDER DIRECT_GATE TAG_OLD TAG_NEEDED',
        executable('test_direct', 'test_direct.c', direct_src, include_directories: inc, dependencies: ablated)])
