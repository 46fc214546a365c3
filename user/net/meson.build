# SPDX-License-Identifier: BSD-2-Clause
lib_net = static_library('xbd_net',
    'net.c', 'packet_path.c', 'receive.c', 'send.c', 'forward.c', 'copy_target.c', 'pmtu.c', 'signing.c', 'ping.c',
    'host_stack.c', 'netlink/route.c', 'probe.c', 'peer/offload_check.c',
    'peer/peers.c', 'peer/address.c', 'peer/frag_len.c', 'peer/pmtu_search.c',
    'udp/udp.c', 'udp/udp_rx.c', 'udp/udp_tx.c', 'udp/port_unreachable.c',
    'af_xdp/xdp_ports.c', 'af_xdp/ports.c', 'af_xdp/xdp.c', 'af_xdp/xdp_queue.c', 'af_xdp/xdp_prog.c',
    'af_xdp/node_maps.c', 'af_xdp/store_entry.c', 'af_xdp/queue_share.c', 'af_xdp/xdp_health.c',
    'af_xdp/xdp_send.c', 'af_xdp/xsk.c', 'af_xdp/frame.c',
    'offload/offload.c', 'offload/ackagg.c', 'offload/fanout.c', 'offload/breaker.c', 'offload/own_address.c',
    'attach/attach.c', 'attach/clsact.c', 'attach/programs.c', 'attach/pins.c', 'attach/detach.c',
    'attach/rights.c', 'attach/shared.c', 'attach/admit_maps.c', 'attach/exports.c', 'attach/fd_offer.c',
    'netlink/iface.c', 'netlink/link.c', 'netlink/netlink_watch.c',
    'netlink/steering.c',
    bpf_skel['xdp_node'], bpf_skel['ackagg'], bpf_skel['fanout'], bpf_skel['exports'],
    include_directories: inc, dependencies: [base, core, io, config, keys, dep_uring, dep_bpf, dep_xdp])
net = declare_dependency(link_with: lib_net, include_directories: inc,
    dependencies: [base, core, io, config, keys, dep_uring, dep_bpf, dep_xdp])
