# SPDX-License-Identifier: BSD-2-Clause
ops_src += files('chain.c', 'choice.c', 'folder.c', 'folder_write.c', 'image.c', 'manifest.c', 'progress.c', 'replace.c',
    'restore.c', 'restore_plan.c', 'run.c', 'schedule.c', 'schedule_all.c', 'schedule_edit.c', 'schedule_folder.c',
    'series.c', 'snapshots.c', 'stock.c', 'timer.c')
