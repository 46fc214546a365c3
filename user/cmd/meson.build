# SPDX-License-Identifier: BSD-2-Clause
# The texts of --help and the manual pages.
man_pages = ['xbd.1', 'xbd.conf.5', 'xbd-findings.7', 'xbdd.8']
embed = '(const char[]){\n#embed "man/@0@" suffix(, 0)\n}'
page_rows = ''
foreach page : man_pages
    page_rows += '{"@0@", @1@},\n'.format(page, embed.format(page + '.in'))
endforeach
command_rows = ''
# Each command has a text, and a page: xbd-volume-create.1. So has each group: xbd-volume.1.
foreach name : [
    'cluster-set', 'cluster-readdress',
    'cluster-init', 'cluster-invite', 'cluster-join', 'cluster-list', 'cluster-remove', 'cluster-recover', 'cluster-agent',
    'send', 'receive', 'stream-verify', 'host-release', 'host-check', 'host-pause', 'host-resume', 'host-serve',
    'bench', 'config-check', 'config-show', 'detach', 'doctor', 'export', 'help', 'host-apply', 'host-plan', 'host-undo', 'key-load', 'key-new', 'key-rotate',
    'cluster-upgrade', 'config-list', 'config-set', 'config-unset',
    'meta-backup', 'meta-copy', 'meta-rebuild', 'meta-restore', 'metrics', 'version', 'volume-list',
    'key-status', 'map', 'node-add', 'node-drain', 'node-info', 'node-list', 'node-remove', 'node-run',
    'rebalance', 'stats', 'status', 'store-check',
    'store-format', 'store-info', 'trace', 'unmap', 'volume-create', 'volume-delete', 'volume-info', 'volume-move',
    'volume-clone', 'volume-discard-lost', 'volume-flatten', 'snapshot-rollback',
    'volume-handover', 'volume-resize', 'volume-standby', 'witness-run',
    'snapshot-create', 'snapshot-delete', 'snapshot-list', 'snapshot-schedule', 'snapshot-verify',
    'manager-status', 'manager-pause', 'manager-resume', 'node-undrain', 'node-end-maintenance', 'rebalance-cancel',
    'receive-offset', 'receive-abort', 'snapshot-unschedule',
    'mirror-add', 'mirror-list', 'mirror-sync', 'mirror-demote', 'mirror-promote', 'mirror-resync', 'mirror-remove',
    'mirror-leave', 'mirror-serve', 'site-add', 'site-list', 'site-remove',
    'service-run', 'worker-add', 'worker-remove', 'worker-list',
    'volume-publish', 'volume-unpublish', 'volume-probe', 'client-list', 'client-rekey', 'client-remove',
    'backup-add', 'backup-run', 'backup-list', 'backup-verify', 'backup-restore', 'backup-remove',
    'events', 'notify-test', 'notify-send',
    'snapshot-hold', 'snapshot-release', 'volume-prune-keys',
    'node-join', 'node-set', 'node-maintenance', 'manager', 'df', 'volume-set', 'volume-rekey', 'volume-rename']
    command_rows += '[CMD_@0@] = @1@,\n'.format(name.underscorify(), embed.format('commands' / name + '.txt'))
    foreach page : ['xbd-' + name + '.1', 'xbd-' + name.split('-')[0] + '.1']
        if page not in man_pages
            man_pages += page
        endif
    endforeach
endforeach
configure_file(output: 'page_texts.h', command: ['printf', '%s', page_rows], capture: true)
configure_file(output: 'command_texts.h', command: ['printf', '%s', command_rows], capture: true)

# What the tables of commands and settings say, without what the commands do.
lib_cli = static_library('xbd_cli', 'complete.c', 'help.c', 'man.c', 'mdoc.c', 'parse.c', 'ignored.c', 'table.c',
    'texts.c', c_args: '--embed-dir=' + meson.current_source_dir(), include_directories: inc, dependencies: [config, health])
cli = declare_dependency(link_with: lib_cli, include_directories: inc, dependencies: [config, health])

commands_src = files(
    'backup.c',
    'backup_files.c', 'backup_restore.c',
    'balance.c',
    'bench.c',
    'bench_cluster.c',
    'bench_report.c',
    'bench_show.c',
    'changes.c',
    'chart_file.c',
    'cli.c',
    'client.c',
    'client_script.c',
    'cluster.c',
    'cluster_host.c',
    'cluster_join.c',
    'cluster_upgrade.c',
    'config_check.c',
    'config_shared.c',
    'df.c',
    'doctor.c',
    'events.c',
    'host.c',
    'host_check.c',
    'host_release.c',
    'host_serve.c',
    'host_show.c',
    'key.c',
    'manager.c',
    'map.c',
    'map_wait.c',
    'meta.c',
    'metrics.c',
    'mirror.c',
    'mirror_results.c',
    'secrets.c',
    'service.c',
    'site.c',
    'misc.c',
    'node.c',
    'node_join.c',
    'node_maintenance.c',
    'notify.c',
    'out.c',
    'run_export.c',
    'snapshot.c',
    'snapshot_list.c',
    'stats.c',
    'status.c',
    'status_show.c',
    'stdout.c',
    'store_check.c',
    'store_format.c',
    'store_info.c',
    'stream.c',
    'stream_verify.c',
    'trace.c',
    'trace_show.c',
    'tracer.c',
    'unit.c',
    'volume.c',
    'volume_change.c',
    'volume_create.c',
    'volume_move.c',
    'worker.c',
    'xbd.c',
)
xbd_deps = [benchmarks, cli, members, metrics, notify, observe, host, store, io, export, service, library_static, ops, setup, trace, dep_bpf]
xbd = executable('xbd', commands_src, bpf_skel['trace'],
    c_args: ['-DXBD_LIBURING="' + dep_uring.version() + '"', '-DXBD_LIBXDP="' + dep_xdp.version() + '"'],
    include_directories: inc,
    dependencies: xbd_deps,
    link_args: lto_link_args,
    install: true)

# Not `capture`: it keeps the date of an unchanged page, which is then made again after each reconfiguration.
man_targets = []
foreach page : man_pages
    section = page.split('.')[-1]
    man_targets += custom_target('man_' + page.underscorify(), output: page,
        command: ['sh', '-c', '"$0" --man "$1" >"$2"', xbd, page, '@OUTPUT@'],
        build_by_default: true, install: true,
        install_dir: get_option('mandir') / 'man' + section)
endforeach
custom_target('completion', output: 'xbd.bash', command: [xbd, '--completion'], capture: true,
    build_by_default: true, install: true, install_dir: get_option('datadir') / 'bash-completion/completions',
    install_tag: 'runtime')

install_symlink('xbdd', pointing_to: 'xbd.bash', install_dir: get_option('datadir') / 'bash-completion/completions',
    install_tag: 'runtime')

xbdd = executable('xbdd', 'xbdd.c', 'stdout.c', include_directories: inc, dependencies: [cli, host, node],
    link_args: lto_link_args, install: true)
