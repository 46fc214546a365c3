# SPDX-License-Identifier: BSD-2-Clause
ops_src += files(
    'backup.c',
    'class.c',
    'key_rotation.c',
    'maintenance.c',
    'node.c',
    'rebuild.c',
    'rebuild_records.c',
    'remove.c',
    'shutdown.c',
    'stop_waiting.c',
)
