# SPDX-License-Identifier: BSD-2-Clause
test('csi-parser', executable('test_csi_parser', 'test_parser.c', dependencies: [csi_parser, dep_cmocka]),
    suite: 'unit')
test('csi-filesystem',
    executable('test_csi_filesystem', 'test_filesystem.c', meson.project_source_root() / 'user/platform/csi/filesystem.c',
        dependencies: [csi_parser, io, dep_blkid, dep_jansson, dep_cmocka]),
    suite: 'unit')
test('csi-decisions',
    executable('test_csi_decisions', 'test_decisions.c', csi_decisions_src, dependencies: [csi_parser, dep_jansson, dep_cmocka]),
    suite: 'unit')
test('csi-removal', find_program('removal_keeps_the_keys'), suite: 'unit')
test('csi-watcher', find_program('watcher_acts_only_on_what_it_has_judged'), args: xbd_csi, suite: ['unit', 'full'],
    timeout: 180)
csi_python = custom_target('csi_python', input: csi_proto, output: 'csi_pb2.py', build_by_default: true,
    command: [protoc, '--proto_path=' + meson.project_source_root() / 'user/platform/csi', '--python_out=@OUTDIR@',
        meson.project_source_root() / 'user/platform/csi/csi.proto'])
test('csi-controller', find_program('controller_follows_the_specification'), args: [xbd, xbdd, xbd_csi, csi_python],
    suite: slow_unit, timeout: 180)
# The release is built only in the plain build directory.
foreach mode, tier : sanitized ? {} : {'driver': 'default', 'upgrade': 'full'}
    test('csi-released-' + mode, find_program('controller_follows_the_specification'),
        args: [xbd, xbdd, xbd_csi, csi_python, mode], suite: ['unit', 'releases', tier], timeout: 300)
endforeach
