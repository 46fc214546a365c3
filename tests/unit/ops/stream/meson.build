# SPDX-License-Identifier: BSD-2-Clause
test('stream-format', executable('test_format', 'test_format.c', include_directories: inc,
    dependencies: [stream_format, dep_cmocka]), args: files('../../../fuzz/corpus/stream/version-1'), suite: 'unit')
