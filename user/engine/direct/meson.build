# SPDX-License-Identifier: BSD-2-Clause
direct_src = files('direct.c')
direct = declare_dependency(link_with: static_library('xbd_direct', direct_src, include_directories: inc,
    override_options: datapath),
    include_directories: inc, dependencies: base)
