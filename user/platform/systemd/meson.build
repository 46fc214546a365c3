# SPDX-License-Identifier: BSD-2-Clause
# Units, the user that daemons run as, their directories. systemd looks below /usr and /usr/local.
systemd_dir = get_option('prefix') / 'lib/systemd/system'
helper_dir = get_option('prefix') / 'lib/xbd'
unit_paths = {'bindir': get_option('prefix') / get_option('bindir'), 'helperdir': helper_dir,
    'sandbox': import('fs').read('export-sandbox.conf').split('BSD-2-Clause')[1].strip()}

foreach unit : ['xbdd@.service', 'xbd-agent.service', 'xbd-backup.service', 'xbd-backup.timer', 'xbd-etcd.service',
    'xbd-host.service', 'xbd-manager.service', 'xbd-map@.service', 'xbd-metrics.service',
    'xbd-notify@.service', 'xbd-volumes.service', 'xbd-volumes-root.path', 'xbd-volumes-root.service',
    'xbd-online.service', 'xbd-reconnect@.service', 'xbd-shutdown.service', 'xbd-stop-order@.service', 'xbd-witness@.service']
    configure_file(input: unit + '.in', output: unit, configuration: unit_paths, install: true,
        install_dir: systemd_dir)
endforeach
# An export and a standby differ in little.
foreach role, words : {
    'export': {'options': '--wait', 'other_unit': 'xbd-standby@%i.service',
        'after_start': '# Reconnects the block device of the volume, if there is one.\n' +
            'ExecStartPost=-+' + unit_paths['bindir'] + '/xbd map --again %i'},
    'standby': {'options': '--wait --standby', 'other_unit': 'xbd-export@%i.service',
        'after_start': '# xbd-reconnect@ resumes a block device once the standby has the volume again.'}}
    configure_file(input: 'xbd-export@.service.in', output: 'xbd-' + role + '@.service',
        configuration: unit_paths + words + {'role': role},
        install: true, install_dir: systemd_dir)
endforeach
foreach helper : ['prepare', 'wait-online']
    configure_file(input: helper + '.in', output: helper, configuration: unit_paths, install: true,
        install_dir: helper_dir, install_mode: 'rwxr-xr-x')
endforeach
install_data('sysusers.conf', rename: 'xbd.conf', install_dir: get_option('prefix') / 'lib/sysusers.d')
install_data('tmpfiles.conf', rename: 'xbd.conf', install_dir: get_option('prefix') / 'lib/tmpfiles.d')
install_data('xbd-guest.rules', rename: '59-xbd-guest.rules', install_dir: get_option('prefix') / 'lib/udev/rules.d')
install_data('xbd.rules', rename: '60-xbd.rules', install_dir: get_option('prefix') / 'lib/udev/rules.d')
install_data('needrestart.conf', rename: 'xbd.conf', install_dir: '/etc/needrestart/conf.d')
meson.add_install_script('install-settings', files('xbd.conf'))
meson.add_install_script('installed', skip_if_destdir: true)
