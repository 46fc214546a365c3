# SPDX-License-Identifier: BSD-2-Clause
core_samples = static_library('core_samples', 'samples.c', dependencies: core)
foreach name : ['codec', 'congestion', 'disk_watch', 'local_reads', 'name', 'path_race', 'record', 'refusals', 'run', 'shutdown',
    'sums']
    program = executable('test_core_' + name, 'test_' + name + '.c', link_with: core_samples,
        dependencies: [core, dep_cmocka])
    test('core-' + name, program, suite: name == 'congestion' ? slow_unit : 'unit')
    if name == 'congestion' and not sanitized
        test('core-congestion, all links', program, args: '--all-links', suite: ['unit', 'full'], timeout: 300)
    endif
endforeach
