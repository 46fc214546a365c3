# SPDX-License-Identifier: BSD-2-Clause
lib_trace = static_library('xbd_trace', 'chart.c', 'hist.c', 'svg.c', include_directories: inc, dependencies: base)
trace = declare_dependency(link_with: lib_trace, include_directories: inc, dependencies: base)
