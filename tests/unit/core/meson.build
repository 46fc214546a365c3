# SPDX-License-Identifier: BSD-2-Clause
core_samples = static_library('core_samples', 'samples.c', dependencies: core)
foreach name : ['codec', 'congestion', 'disk_watch', 'name', 'record', 'refusals', 'run', 'sums']
    test('core-' + name,
        executable('test_core_' + name, 'test_' + name + '.c', link_with: core_samples,
            dependencies: [core, dep_cmocka]),
        suite: name == 'congestion' ? slow_unit : 'unit')
endforeach
