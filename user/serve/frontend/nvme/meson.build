# SPDX-License-Identifier: BSD-2-Clause
nvme_proto_sources = files('name.c', 'queue.c', 'greeting.c', 'admin.c', 'discovery.c', 'identify.c', 'io.c',
    'controller.c')
nvme_proto = declare_dependency(dependencies: [block, dep_crypto],
    link_with: static_library('xbd_nvme_proto', nvme_proto_sources, dependencies: [block, dep_crypto],
    override_options: datapath))
nvme = declare_dependency(dependencies: [nvme_proto, nbd],
    link_with: static_library('xbd_nvme', 'server.c', dependencies: [nvme_proto, nbd], override_options: datapath))
