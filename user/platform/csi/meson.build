# SPDX-License-Identifier: BSD-2-Clause
protoc = find_program('protoc', required: get_option('csi'))
dep_nghttp2 = dependency('libnghttp2', required: get_option('csi'))
dep_protobuf = dependency('libprotobuf-c', required: get_option('csi'))
has_csi = protoc.found() and dep_nghttp2.found() and dep_protobuf.found() and \
    find_program('protoc-gen-c', required: get_option('csi')).found()
if not has_csi
    subdir_done()
endif

csi_proto = files('csi.proto')
csi_messages = custom_target('csi_messages', input: csi_proto, output: ['csi.pb-c.c', 'csi.pb-c.h'],
    command: [protoc, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])

# All that reads a request before a method acts on it.
csi_parser_src = files('call.c', 'grpc.c', 'mount_options.c', 'names.c', 'parameters.c', 'request.c')
csi_libs = declare_dependency(sources: csi_messages[1], include_directories: [inc, include_directories('.')],
    dependencies: [config, dep_crypto, dep_nghttp2, dep_protobuf])
csi_parser = declare_dependency(dependencies: csi_libs,
    link_with: static_library('xbd_csi_parser', csi_parser_src, csi_messages[0], dependencies: csi_libs))

csi_decisions_src = files('claims.c', 'drain.c', 'failover.c')
xbd_csi = executable('xbd-csi', 'attachment.c', 'controller.c', 'create.c', 'filesystem.c', 'identity.c', 'main.c',
    'mounts.c', 'node.c', 'run.c', 'server.c', 'snapshots.c', 'volumes.c', 'api.c', 'reconcile.c', 'watcher.c',
    csi_decisions_src, dependencies: [csi_parser, device, dep_blkid, dep_jansson], install: true)

install_data('../../../scripts/kubernetes/namespace.yaml', '../../../scripts/kubernetes/xbd.yaml',
    '../../../scripts/kubernetes/snapshot-class.yaml',
    install_dir: get_option('datadir') / 'xbd-csi')
configure_file(input: '../systemd/xbd-csi.service.in', output: 'xbd-csi.service', configuration: unit_paths,
    install: true, install_dir: systemd_dir)
