# SPDX-License-Identifier: BSD-2-Clause
nbd_peer = static_library('nbd_peer', 'peer.c', link_with: block_memory,
    dependencies: [nbd_proto, dep_cmocka])
nbd_served = static_library('nbd_served', 'served.c', link_with: block_memory,
    dependencies: [nbd, dep_cmocka])
nbd_memserver = executable('nbd_memserver', 'nbd_memserver.c', link_with: block_memory,
    dependencies: nbd)
foreach name : ['handshake', 'commands', 'extended', 'refusals', 'pressure', 'server', 'leaving',
    'starttls', 'listener', 'client', 'bitmaps', 'writers', 'strangers', 'sharing', 'adoption']
    test('nbd-' + name,
        executable('test_nbd_' + name, 'test_' + name + '.c', link_with: [nbd_peer, nbd_served],
            dependencies: [nbd, dep_cmocka]),
        suite: 'unit', timeout: 60)
endforeach
test('nbd-tls-clients', find_program('tls_clients.sh'), args: nbd_memserver, suite: ['unit', 'nbd'],
    timeout: 120)
test('nbd-clients', find_program('clients.sh'), args: nbd_memserver, suite: ['unit', 'nbd'],
    timeout: 120)
