# SPDX-License-Identifier: BSD-2-Clause
ops_src += files(
    'compare.c', 'jobs.c',
    'manager.c',
    'mirror_watch.c',
    'nodes.c',
    'space.c',
    'weak_clones.c',
    'workers.c',
)
