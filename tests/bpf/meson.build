# SPDX-License-Identifier: BSD-2-Clause
lossy_obj = custom_target('lossy', input: 'lossy.bpf.c', output: 'lossy.bpf.o',
    depfile: 'lossy.bpf.d', command: bpf_command)
lossy_skel = custom_target('lossy_skel', input: lossy_obj, output: 'lossy.skel.h',
    command: [bpftool, 'gen', 'skeleton', '@INPUT@', 'name', 'lossy'], capture: true)
xbd_lossy = executable('xbd-lossy', 'lossy.c', lossy_skel, include_directories: inc,
    dependencies: dep_bpf)
test('lossy-network', executable('test-lossy', 'test_lossy.c'), args: xbd_lossy, suite: ['net'] + slow,
    is_parallel: false, timeout: 180)

# For scripts/lab.
executable('xbd-delay', 'delay.c')
custom_target('steer', input: 'steer.bpf.c', output: 'steer.bpf.o', depfile: 'steer.bpf.d', command: bpf_command,
    build_by_default: true)

executable('xbd-tcx-end', 'tcx_end.c', dependencies: dep_bpf)

test_transport = executable('test-transport', 'test_transport.c', include_directories: inc,
    dependencies: [net])
test('transport-between-namespaces', test_transport, suite: ['net'] + slow, is_parallel: false, timeout: 180)

foreach t : [['test_node', 'xdp-node', []], ['test_node_native', 'xdp-node-native', slow],
    ['test_node_stores', 'xdp-node-stores', []], ['test_node_gate', 'xdp-node-gate', []]]
    test(t[1], executable('test-' + t[1], t[0] + '.c', 'node_prog.c', bpf_skel['xdp_node'], include_directories: inc,
        dependencies: [net, dep_cmocka]), args: packets_txt, suite: ['bpf'] + t[2], timeout: 180)
endforeach

test('ack-aggregation-table', executable('test-ackagg-table', 'test_ackagg_table.c', include_directories: inc,
    dependencies: [net, dep_cmocka, dependency('threads')]), suite: ['bpf'] + slow, timeout: 300)
test('ack-aggregation', executable('test-ackagg', 'test_ackagg.c', 'node_prog.c', bpf_skel['xdp_node'],
    bpf_skel['ackagg'], include_directories: inc, dependencies: [net, dep_cmocka]),
    suite: ['bpf'] + slow, timeout: 300)

test('write-fan-out-damage', executable('test-fanout-damage', 'test_fanout_damage.c', 'node_prog.c',
    bpf_skel['xdp_node'], bpf_skel['fanout'], include_directories: inc, dependencies: [net, dep_cmocka]),
    suite: 'bpf', timeout: 180)

foreach t : [['test_fanout', 'write-fan-out'], ['test_fanout_table', 'write-placement']]
    test(t[1], executable(t[0].replace('_', '-'), t[0] + '.c', bpf_skel['fanout'], include_directories: inc,
        dependencies: [net, dep_cmocka, dep_bpf, dependency('threads')]), suite: 'net', is_parallel: false,
        timeout: 180)
endforeach

test('exports-share-programs', executable('test-exports', 'test_exports.c', bpf_skel['ackagg'],
    include_directories: inc, dependencies: [net, dep_cmocka, dep_bpf]), suite: 'net', is_parallel: false, timeout: 180)

test('programs-of-others', executable('test-others', 'test_others.c', bpf_skel['fanout'], include_directories: inc,
    dependencies: [net, dep_cmocka, dep_bpf]), suite: 'net', is_parallel: false, timeout: 180)

net_wraps = {'sharing': '-Wl,--wrap=xskq_open',
    'ports': '-Wl,--wrap=xskq_close,--wrap=netlink_call_route,--wrap=shared_link_is_attached'}
foreach t : [['xdp', 'xdp-rungs-and-traces', slow], ['vlan', 'xdp-vlan-tags', []], ['ports', 'xdp-follows-its-ports', slow],
    ['host_stack', 'xdp-obeys-routes-and-firewall', slow], ['sharing', 'xdp-stores-share-an-interface', ['full']]]
    test(t[1], executable('test-' + t[0], 'test_' + t[0] + '.c', include_directories: inc,
        link_args: net_wraps.get(t[0], []),
        dependencies: [net, dep_cmocka, dep_bpf]), is_parallel: false, timeout: 180, suite: ['net'] + t[2])
endforeach
