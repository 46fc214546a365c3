# SPDX-License-Identifier: BSD-2-Clause
ops_src += files(
    'group.c',
    'schedule.c',
    'snapshot.c',
    'verify.c',
)
