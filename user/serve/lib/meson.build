# SPDX-License-Identifier: BSD-2-Clause
# What commands of this project link, so that they need no shared library.
lib_library = static_library('xbd_library', 'group.c', 'poll.c', 'request.c', 'state.c', 'turn.c', 'volume.c',
    include_directories: inc, dependencies: [open_volume, control], override_options: datapath)
library_static = declare_dependency(link_with: lib_library, include_directories: inc,
    dependencies: [open_volume, control])

symbols = meson.current_source_dir() / 'libxbd.map'
# nodelete: who loads it as part of a plugin may unload that while a thread of the library still ends.
libxbd = shared_library('xbd', link_whole: lib_library, dependencies: [open_volume, control],
    link_args: ['-Wl,--version-script=' + symbols, '-Wl,-z,nodelete'] + lto_link_args, link_depends: symbols,
    version: meson.project_version(), soversion: '0', install: true)
# Its header needs none of the libraries that it links to, so their headers need not be there.
import('pkgconfig').generate(name: 'libxbd', libraries: ['-L${libdir}', '-lxbd'],
    description: 'replicated block devices of xbd, used without NBD')
install_data('note.c', install_dir: get_option('datadir') / 'doc/xbd/examples')
