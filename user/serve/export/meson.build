# SPDX-License-Identifier: BSD-2-Clause
lib_clients = static_library('xbd_clients', 'client_access.c', 'access_call.c', include_directories: inc,
    dependencies: [config, nbd])
clients = declare_dependency(link_with: lib_clients, dependencies: [config, nbd])
export_deps = [open_volume, device, nbd, nvme, ublk, vhost]
lib_export = static_library('xbd_export', 'export.c', 'status.c', 'writers.c', 'mapped.c', 'nbd.c', 'nvme.c', 'ublk.c',
    'vhost.c', 'demand.c', 'intake.c', 'look_up.c', 'on_demand.c', 'on_demand_volume.c', 'parking.c',
    'helper.c', 'sync.c', 'worker.c', 'worker_admin.c', 'worker_volume.c',
    include_directories: inc, dependencies: export_deps, override_options: datapath)
export = declare_dependency(link_with: lib_export, include_directories: inc, dependencies: export_deps)
export = declare_dependency(dependencies: [export, clients])
