# SPDX-License-Identifier: BSD-2-Clause
by_length = find_program('by_length')
sanitized = get_option('b_sanitize') != 'none'
# The tier of tests that are too slow for --quick, and to repeat under the sanitizers in the default run.
slow = sanitized ? ['full'] : ['default']
slow_unit = ['unit'] + slow
full_unit = ['unit', 'full']
# A test that links this runs once for each of page_sizes, in XBD_PAGE_KIB.
large_pages = declare_dependency(sources: files('large_pages.c'),
    link_args: '-Wl,--wrap=getpagesize,--wrap=mmap64,--wrap=mprotect,--wrap=madvise')
page_sizes = ['4', '16', '64']

# Code that is compiled with this has guards and rules that a test can switch off.
guard_switch = declare_dependency(compile_args: '-DXBD_SWITCH_GUARDS',
    link_with: static_library('guard_switch', 'guard_switch.c', include_directories: inc))

subdir('unit')
subdir('sim')
subdir('control')
subdir('members')
subdir('bpf')
subdir('fuzz')
subdir('bench')
subdir('system')
subdir('samples')
subdir('vm')
