# SPDX-License-Identifier: BSD-2-Clause
ops_src += files('folder.c', 'manifest.c', 'restore.c', 'run.c', 'schedule.c', 'series.c', 'snapshots.c')
