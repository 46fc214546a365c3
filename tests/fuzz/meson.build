# SPDX-License-Identifier: BSD-2-Clause
# Each target twice: with a driver that mutates the corpus so many times, for any compiler, and
# with libFuzzer when -Dfuzz=true. There the fuzzed sources are built with coverage, and replace their
# objects in the libraries.
# name: [sources of the target, what is fuzzed, dependencies]
fuzz_targets = {
    'nbd': [files('fuzz_nbd.c', '../unit/engine/block/memory.c', '../../user/sys/io/pages.c'),
        nbd_proto_sources + block_src, [nbd_proto]],
    'nvme': [files('fuzz_nvme.c', '../unit/serve/frontend/nvme/host.c', '../unit/engine/block/memory.c',
        '../../user/sys/io/pages.c'), nvme_proto_sources + block_src, [nvme_proto]],
    'portal': [files('fuzz_portal.c'), nvme_proto_sources + service_visit_sources, [service]],
    'vhost': [files('fuzz_vhost.c', '../unit/serve/frontend/vhost/guest.c', '../unit/engine/block/memory.c', '../../user/sys/io/pages.c'),
        vhost_device_sources + block_src, [vhost_device]],
    'store': [files('fuzz_store.c', '../unit/engine/store/audit.c', '../unit/engine/store/fakedisk.c',
        '../unit/engine/store/fakedisk_cut.c', '../unit/engine/store/fakedisk_thin.c',
        '../unit/engine/store/contents.c', '../unit/engine/store/rig.c'), store_src, [store]],
    'stream': [files('fuzz_stream.c'), stream_format_src, [stream_format]],
    'join': [files('fuzz_join.c'), members_rules_src, [members]],
    'mirror': [files('fuzz_mirror.c'), [mirror_request_src, files('../../user/control/meta/schedules.c',
        '../../user/control/meta/table.c')], [ops]],
    'book': [files('fuzz_book.c', '../unit/engine/book/fake_coordinator.c'), book_src,
        [declare_dependency(link_with: lib_book), core]],
    'packet': [files('fuzz_packet.c'), files('../../user/engine/core/codec.c', '../../user/engine/core/tags.c'), [core]],
}

# The same for the targets of input.h. What is fuzzed is given by folder below user/.
text_targets = {
    'settings': [[cli, members, nbd], {
        'cmd': ['ignored', 'parse'],
        'ops/members': ['token'],
        'serve/frontend/nbd': ['psk'],
        'sys/config': ['addresses', 'config', 'effect', 'lists', 'load', 'nets', 'queues', 'text', 'typed', 'uuid'],
        'sys/keys': ['file', 'wrapping_key']}],
    'metadata': [[meta], {
        'control/meta': ['addresses', 'backups', 'clients', 'codec', 'etcd_message', 'events', 'fields', 'file_record',
            'intent', 'intent_codec', 'meta', 'networks', 'origin', 'relay', 'revision', 'schedules', 'sites', 'snapshot',
            'table', 'volume_record'],
        'sys/config': ['addresses', 'json_input', 'text']}],
    'manifest': [[ops], {'ops/backup': ['manifest', 'series']}],
    'reports': [[members, notify], {
        'control/query': ['host_reports', 'hosts'],
        'engine/health': ['cluster', 'daemon', 'finding', 'hosts', 'limit', 'loss', 'network', 'relay', 'reopen', 'slow',
            'status'],
        'observe/notify': ['message'],
        'ops/members': ['record', 'roster', 'shared', 'upgrade_plan', 'versions']}],
    'network': [[metrics, notify], {
        'engine/health': ['notify', 'notify_json'],
        'observe/metrics': ['http', 'page_share'],
        'observe/notify': ['sharing'],
        'observe/peers': ['socket'],
        'ops/mirror': ['catalog', 'peer'],
        'sys/config': ['lists']}],
    'control': [[open_volume], {
        'control/admin': ['server'],
        'control/query': ['mirrors'],
        'engine/book': ['queue'],
        'volume': ['base', 'book', 'moves', 'node_address', 'nodes', 'status']}],
}
foreach name, target : text_targets
    fuzzed = []
    foreach folder, stems : target[1]
        foreach stem : stems
            fuzzed += files('../../user' / folder / stem + '.c')
        endforeach
    endforeach
    fuzz_targets += {name: [files('fuzz_' + name + '.c', 'input.c'), fuzzed, target[0]]}
endforeach
fuzz_inc = include_directories('../unit')
# Without tracing comparisons: a store has 32,256 entries in a table extent to compare.
fuzz_args = ['-fsanitize=fuzzer,address,undefined', '-fno-sanitize-recover=all']
fuzz_extra = {'store': ['-fno-sanitize-coverage=trace-cmp', '-O2',
    '-include', meson.current_source_dir() / 'small_store.h',
    '-Dcalloc=pool_calloc', '-Daligned_alloc=pool_aligned_alloc', '-Drealloc=pool_realloc',
    '-Dfree=pool_free']}
fuzz_more = {'store': files('pool.c')}
if has_csi
    fuzz_targets += {'csi': [files('fuzz_csi.c'), [csi_parser_src, csi_messages[0]], [csi_parser]]}
endif

# One or two seconds of CPU time each; a quarter as many under the sanitizers.
fuzz_runs = {'book': 4000, 'control': 2000, 'csi': 80000, 'join': 800000, 'manifest': 25000, 'metadata': 4000,
    'mirror': 250000, 'nbd': 180000, 'network': 18000, 'nvme': 180000, 'packet': 2000000, 'portal': 120000,
    'reports': 4500, 'settings': 12000, 'store': 400, 'stream': 30000, 'vhost': 24000}

foreach name, target : fuzz_targets
    corpus = meson.current_source_dir() / 'corpus' / name
    test('fuzz-' + name,
        executable('fuzz_' + name, target[0], 'driver.c', include_directories: fuzz_inc,
            dependencies: target[2]),
        args: ['--runs', (fuzz_runs[name] / (sanitized ? 4 : 1)).to_string(), corpus], suite: 'unit', timeout: 60)
    if get_option('fuzz')
        # What libFuzzer finds goes to the build directory, not into the tree.
        found = meson.current_build_dir() / 'found-' + name
        run_command('mkdir', '-p', found, check: true)
        fuzzer = executable('libfuzzer_' + name, target[0], target[1], fuzz_more.get(name, []),
            c_args: fuzz_args + fuzz_extra.get(name, []), link_args: fuzz_args, include_directories: [inc, fuzz_inc],
            dependencies: target[2])
        test('libfuzzer-' + name, fuzzer,
            # its own exit status for a crash, 77, would be taken for a skipped test
            args: ['-error_exitcode=1', '-max_total_time=40', '-print_final_stats=1', '-timeout=10', found, corpus],
            suite: 'fuzz', timeout: 120)
    endif
endforeach
