# SPDX-License-Identifier: BSD-2-Clause
ops_src += files('choice.c', 'folder.c', 'folder_write.c', 'manifest.c', 'restore.c', 'restore_plan.c', 'run.c',
    'schedule.c', 'series.c', 'snapshots.c', 'stock.c', 'timer.c')
