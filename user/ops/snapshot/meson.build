# SPDX-License-Identifier: BSD-2-Clause
ops_src += files(
    'group.c',
    'rollback.c',
    'schedule.c',
    'snapshot.c',
    'undo.c',
    'verify.c',
)
