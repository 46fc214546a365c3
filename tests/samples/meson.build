# SPDX-License-Identifier: BSD-2-Clause
samples = ['0.1.0', '0.1.1', '0.1.2', '0.1.3', '0.1.4', '0.1.5', '0.1.6']

# script, the samples that have a part for it, timeout in seconds
sample_tests = [
    ['old_stores_open_whole', '>=0.1.0', 700],
    ['old_metadata_keeps_working', '>=0.1.0', 700],
    ['old_stores_take_thin_volumes', '<0.1.2', 1600],
    ['old_snapshots_keep_working', '>=0.1.2', 700],
    ['old_mirrors_keep_working', '>=0.1.3', 700],
    ['old_managed_clusters_keep_working', '>=0.1.3', 700],
    ['old_clients_and_backups_keep_working', '>=0.1.5', 700],
]

foreach t : sample_tests
    foreach version : samples
        if version.version_compare(t[1])
            test(t[0] + '_' + version, find_program(t[0]),
                args: version,
                env: system_env,
                suite: ['system', 'default'],
                timeout: t[2])
        endif
    endforeach
endforeach
