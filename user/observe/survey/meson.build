# SPDX-License-Identifier: BSD-2-Clause
observe_src = files(
    'survey.c',
    'survey_backups.c',
    'survey_bases.c',
    'survey_books.c',
    'survey_causes.c',
    'survey_clients.c',
    'survey_damage.c',
    'survey_etcd.c',
    'survey_failure.c',
    'survey_host.c',
    'survey_mirrors.c',
    'survey_resync.c',
    'survey_roster.c',
    'survey_upkeep.c',
)

observe_deps = [device, nbd, ops]
lib_observe = static_library('xbd_observe', observe_src, include_directories: inc, dependencies: observe_deps)
observe = declare_dependency(link_with: lib_observe, include_directories: inc, dependencies: observe_deps)
