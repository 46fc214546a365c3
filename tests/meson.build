# SPDX-License-Identifier: BSD-2-Clause
by_length = find_program('by_length')
sanitized = get_option('b_sanitize') != 'none'
# For unit tests that are too slow under the sanitizers for the default run.
slow_unit = sanitized ? ['unit', 'full'] : ['unit']

subdir('unit')
subdir('sim')
subdir('bpf')
subdir('fuzz')
subdir('bench')
subdir('system')
subdir('vm')
