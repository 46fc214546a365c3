# SPDX-License-Identifier: BSD-2-Clause
test_library = executable('test_library', 'test_library.c', include_directories: include_directories('../../../../include'),
    dependencies: [dep_cmocka, dependency('threads')], link_with: libxbd)
test('lib-on_loopback', find_program('on_loopback'), args: [xbd, xbdd, test_library], suite: slow_unit, timeout: 120)
test_owners = executable('test_library_owners', 'test_owners.c', include_directories: include_directories('../../../../include'),
    dependencies: dep_cmocka, link_with: libxbd)
test('lib-owners', find_program('on_loopback'), args: [xbd, xbdd, test_owners], suite: slow_unit, timeout: 120)
test('lib-headers', find_program('headers_suit_other_languages'), args: libxbd, suite: ['unit', 'scripts'])
# A checked load, for the system tests.
executable('xbd-lib-load', 'load.c', include_directories: include_directories('../../../../include'), link_with: libxbd)
test('lib-bench', find_program('on_loopback'), args: [xbd, xbdd, files('bench')], suite: slow_unit, timeout: 120)
# The compatibility test compiles this with each release's header; here it is for warnings and clang-tidy.
executable('xbd-lib-interface', 'interface.c', include_directories: include_directories('../../../../include'),
    link_with: libxbd)
# Compares a snapshot with an image, for the system tests.
executable('xbd-lib-compare', 'compare.c', include_directories: include_directories('../../../../include'), link_with: libxbd)
# Closes a volume right after a write, for the system tests.
executable('xbd-lib-close', 'close.c', include_directories: include_directories('../../../../include'), link_with: libxbd)
# Prints the phases of a volume, for the system tests.
executable('xbd-lib-phases', 'phases.c', include_directories: include_directories('../../../../include'), link_with: libxbd)
