# SPDX-License-Identifier: BSD-2-Clause
service_policy = declare_dependency(dependencies: base,
    link_with: static_library('xbd_service_policy', 'assignment.c', 'policy.c', dependencies: base))
service_visit_sources = files('publications.c', 'visit.c')
service = declare_dependency(dependencies: [export, service_policy],
    link_with: static_library('xbd_service', 'catalog.c', 'catalog_clients.c', 'offers.c', 'workers.c', 'reception.c',
        service_visit_sources, 'grants.c', 'visitors.c', 'portal.c', 'sockets.c', 'mailbox.c', 'admin.c', 'own_pin.c', 'own.c',
        'service.c',
        dependencies: [export, service_policy]))
