# SPDX-License-Identifier: BSD-2-Clause
members_sim_src = files('actors.c', 'disks.c', 'etcd.c', 'health.c', 'joins.c', 'main.c', 'newcomer.c',
    'newcomer_disks.c', 'scenarios.c', 'seam.c', 'storage.c')
members_replaced = custom_target('replaced', input: members_sim_src, output: 'replaced.txt', capture: true,
    command: ['sed', '-nE', '-f', files('../control/replaced.sed'), '@INPUT@'])
members_guarded = []
if not sanitized
    members_guarded = switched.extract_objects(user_dir / 'ops/members/recover.c',
        user_dir / 'ops/members/roster.c')
endif
members_sim = executable('sim', members_sim_src, objects: members_guarded, include_directories: inc,
    link_args: '@' + members_replaced.full_path(), link_depends: members_replaced,
    dependencies: [members, observe, setup, guard_switch])
test('members simulator', by_length, args: [members_sim, '1', '100|5000'], suite: 'sim', timeout: 900)
test('members scenarios', members_sim, args: ['1', '0'], suite: 'sim', timeout: 300)
if not sanitized
    test('guards of the members simulator', fails_without, suite: 'sim', timeout: 900, args: [
        'HOST_HAS_ADDRESS RECOVERY_NEEDS_LOSS RECOVERY_SPARES_VOTERS RECOVERY_LOOKS_AGAIN RECOVERIES_DIFFER ' +
        'RECOVERY_SAME_ROSTER CLIENTS_SKIP_LEARNERS MOVE_SPARES_ETCD MOVER_IS_NO_CLONE', members_sim, '1', '0'])
endif
