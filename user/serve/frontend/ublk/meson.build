# SPDX-License-Identifier: BSD-2-Clause
ublk = declare_dependency(dependencies: [block, io], link_with: static_library('xbd_ublk', 'server.c',
    dependencies: [block, io], override_options: datapath))
