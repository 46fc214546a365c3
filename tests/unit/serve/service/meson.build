# SPDX-License-Identifier: BSD-2-Clause
foreach name : ['assignment', 'policy']
    test('service-' + name,
        executable('test_service_' + name, 'test_' + name + '.c', include_directories: inc,
            dependencies: [service_policy, dep_cmocka]),
        suite: 'unit')
endforeach
test('service-visit', executable('test_service_visit', 'test_visit.c', dependencies: [service, nvme_host, dep_cmocka]),
    suite: 'unit')
foreach name : ['volumes_open_on_demand', 'crashes_stay_local', 'clients_stay_connected', 'a_mirror_fails_over',
    'status_shows_waiting_clients', 'snapshots_open_without_etcd', 'units_pin_volumes', 'keys_follow_their_volume']
    test('service-' + name, find_program(name), args: [xbd, xbdd], suite: 'unit', timeout: 180)
endforeach
foreach name, scenarios : {'serve': ['requests', 'failover', 'sharing', 'damaged_record'],
    'admit': ['access', 'revocation', 'nbd']}
    test('service-portals_' + name + '_clients', find_program('volumes_are_published'), args: [xbd, xbdd, scenarios],
        suite: slow_unit, timeout: 240)
endforeach
test('service-idle_volumes_cost_etcd_nothing', find_program('idle_volumes_cost_etcd_nothing'), args: [xbd, xbdd],
    suite: slow_unit, timeout: 240)
test('backup-images', find_program('backups_become_images'), args: [xbd, xbdd], suite: 'unit', timeout: 180)
test('backup-runs_recover_from_faults', find_program('backups_recover_from_faults'), args: [xbd, xbdd], suite: slow_unit,
    timeout: 240)
