# SPDX-License-Identifier: BSD-2-Clause
test('placement', executable('test_placement', 'test_placement.c', include_directories: inc,
    dependencies: [placement, dep_cmocka]), suite: 'unit')
test('placement-spread', executable('test_spread', 'test_spread.c', include_directories: inc,
    dependencies: [placement, dep_cmocka]), suite: slow_unit, timeout: 120)
test('placement-server', executable('test_server', 'test_server.c', include_directories: inc,
    dependencies: [placement, dep_cmocka]), suite: 'unit')
test('placement-planner', executable('test_planner', 'test_planner.c', 'cluster_model.c', include_directories: inc,
    dependencies: [placement, dep_cmocka]), suite: slow_unit, timeout: 300)
test('placement-steps', executable('test_steps', 'test_steps.c', include_directories: inc,
    dependencies: [placement, dep_cmocka]), suite: 'unit')
test('placement-capacity', executable('test_capacity', 'test_capacity.c', include_directories: inc,
    dependencies: [placement, dep_cmocka]), suite: 'unit')
