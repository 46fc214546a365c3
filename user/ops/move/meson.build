# SPDX-License-Identifier: BSD-2-Clause
ops_src += files(
    'await.c',
    'balance.c',
    'balance_run.c',
    'manual.c',
    'move.c',
    'repair.c',
    'replace.c',
    'replicas.c',
    'stall.c',
    'step.c',
    'witness.c',
)
