# SPDX-License-Identifier: BSD-2-Clause
view_src = files('extents.c', 'locate.c', 'query.c', 'reply.c', 'view.c')
lib_view = static_library('xbd_view', view_src, include_directories: inc, dependencies: [base, core],
    override_options: datapath)
view = declare_dependency(link_with: lib_view, include_directories: inc, dependencies: [base, core])
