# SPDX-License-Identifier: BSD-2-Clause
test('systemd-helpers_trust_no_file_of_the_daemons', find_program('helpers_trust_no_file_of_the_daemons.sh'),
    args: meson.project_source_root() / 'user/platform/systemd', suite: ['unit', 'scripts'], timeout: 60)
