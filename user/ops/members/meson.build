# SPDX-License-Identifier: BSD-2-Clause
members_rules_src = files('plan.c', 'record.c', 'request.c', 'roster.c', 'token.c')
members_deps = [config, dep_crypto, dep_jansson, host, ops, dep_ssl, dependency('threads')]
lib_members = static_library('xbd_members', members_rules_src, 'adopt.c', 'agent.c', 'apply.c', 'change.c', 'channel.c',
    'chores.c', 'facts.c', 'found.c', 'join.c', 'keyless.c', 'lead.c', 'nodes.c', 'pki.c', 'preflight.c', 'prerequisites.c',
    'offering.c', 'recover.c', 'registry.c', 'report.c', 'server.c', 'settings.c', 'shared.c', 'site.c', 'solo.c', 'standbys.c',
    'upgrade.c', 'upgrade_plan.c', 'upgrade_units.c', 'versions.c', 'voters.c',
    include_directories: inc, dependencies: members_deps)
members = declare_dependency(link_with: lib_members, include_directories: inc, dependencies: members_deps)
