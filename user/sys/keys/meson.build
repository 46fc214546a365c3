# SPDX-License-Identifier: BSD-2-Clause
lib_keys = static_library('xbd_keys', 'cipher.c', 'file.c', 'key_folder.c', 'ring.c', 'seal.c', 'wrapping_key.c',
    include_directories: inc, dependencies: [config, io_file, core, dep_crypto], override_options: datapath)
keys = declare_dependency(link_with: lib_keys, include_directories: inc,
    dependencies: [config, io_file, core, dep_crypto])
