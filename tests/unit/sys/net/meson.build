# SPDX-License-Identifier: BSD-2-Clause
foreach t : ['udp', 'peers', 'signing', 'pmtu', 'pmtu_search', 'ping', 'xdp_health', 'rights', 'breaker',
    'netlink_watch', 'queue_share', 'xsk_layout', 'forward', 'offload_check', 'trial', 'path_switch', 'frame']
    test('net-' + t, executable('test-net-' + t, 'test_' + t + '.c', include_directories: inc,
        dependencies: [net, dep_cmocka]), suite: t == 'pmtu_search' ? slow_unit : 'unit')
endforeach
test_udp_buffers = executable('test-net-udp-buffers', 'test_udp_buffers.c', dependencies: [net, large_pages, dep_cmocka])
foreach kib : page_sizes
    test('net-udp-buffers-' + kib + 'k', test_udp_buffers, env: {'XBD_PAGE_KIB': kib}, suite: 'unit')
endforeach

packets_txt = meson.project_source_root() / 'proto' / 'vectors' / 'packets.txt'
make_vectors = executable('make-vectors', 'make_vectors.c', include_directories: inc,
    dependencies: [core])
test('golden-packets', executable('test-vectors', 'test_vectors.c', include_directories: inc,
    dependencies: [core]), args: packets_txt, suite: 'unit')
# What is checked in is what the generator writes: neither changes alone.
test('golden-packets-are-current', find_program('same_output.sh'), args: [make_vectors, packets_txt],
    suite: 'unit')
test('net-link-change', executable('test_net_link_change', 'test_link_change.c', include_directories: inc,
    dependencies: [net, dep_cmocka]), suite: 'unit')
