# SPDX-License-Identifier: BSD-2-Clause
# nbd_proto is the connection's state machine: it has no I/O, and links nothing but the block layer. Each
# file calls only those before it.
nbd_proto_sources = files('inflight.c', 'output.c', 'close.c', 'reply.c',
    'issue.c', 'command.c', 'option.c', 'meta_context.c', 'handshake.c', 'conn.c')
lib_nbd_proto = static_library('xbd_nbd_proto', nbd_proto_sources,
    include_directories: inc, dependencies: block, override_options: datapath)
nbd_proto = declare_dependency(link_with: lib_nbd_proto, include_directories: inc,
    dependencies: block)
nbd_deps = [nbd_proto, io, dep_crypto, dep_jansson, dep_ssl]
lib_nbd = static_library('xbd_nbd', 'psk.c', 'tls_file.c', 'revocation.c', 'certificates.c', 'credentials.c',
    'tls.c', 'socket.c', 'identity.c', 'schedule.c', 'refusal.c', 'renewal.c', 'tls_session.c', 'peer.c', 'writer.c', 'session.c',
    'listener.c', 'supervise.c', 'server.c', 'parking.c', 'greeter.c', 'client.c',
    include_directories: inc, dependencies: nbd_deps, override_options: datapath)
nbd = declare_dependency(link_with: lib_nbd, include_directories: inc, dependencies: nbd_deps)
