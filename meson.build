# SPDX-License-Identifier: BSD-2-Clause
project('xbd', 'c',
    version: '0.1.7',
    license: ['BSD-2-Clause', 'GPL-2.0-only'],
    meson_version: '>=1.0.0',
    default_options: ['warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false'])

cc = meson.get_compiler('c')
compiler_check = run_command('scripts/check-compiler', cc.cmd_array(), check: false)
if compiler_check.returncode() != 0
    error(compiler_check.stderr().strip())
endif
# Debian 12's Meson has no c_std=gnu23.
add_project_arguments('-std=gnu23', '-D_GNU_SOURCE', '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla',
    '-Wpointer-arith', '-Wno-unused-parameter', '-Wno-missing-field-initializers',
    '-fno-strict-aliasing', '-fno-semantic-interposition', language: 'c')
# An initializer must clear padding, and a union beyond its member: such bytes reach disks, packets, the kernel and
# other processes. clang always clears them.
if cc.get_id() == 'gcc'
    add_project_arguments('-fzero-init-padding-bits=all', language: 'c')
endif

# The libraries of the datapath are optimized across files, in what ships. Tests link their plain code, which is faster.
datapath = []
lto_link_args = []
if cc.get_id() == 'gcc' and get_option('lto') and get_option('optimization') in ['2', '3'] and get_option('b_sanitize') == 'none'
    datapath = ['optimization=3', 'b_lto=true']
    lto_link_args = ['-flto', '-flto=auto'] # only the first cancels -fno-lto
    add_project_arguments('-ffat-lto-objects', language: 'c')
    add_project_link_arguments('-fno-lto', language: 'c')
endif

if get_option('probes')
    cc.has_header('sys/sdt.h', required: true)
    add_project_arguments('-DXBD_PROBES', language: 'c')
endif

dep_uring = dependency('liburing', version: '>=2.3')
dep_bpf = dependency('libbpf', version: '>=1.1')
dep_xdp = dependency('libxdp', version: '>=1.3')
dep_mnl = dependency('libmnl')
dep_elf = dependency('libelf')
dep_isal = dependency('libisal')
dep_jansson = dependency('jansson')
# Only its headers: it is loaded when records are in etcd (user/control/meta/http.h).
dep_curl = dependency('libcurl', version: '>=7.66').partial_dependency(compile_args: true)
dep_blkid = dependency('blkid')
dep_config = dependency('libconfig')
dep_crypto = dependency('libcrypto', version: '>=3.0')
dep_ssl = dependency('libssl', version: '>=3.0')
dep_cmocka = dependency('cmocka', required: get_option('tests'))

inc = include_directories('.', 'user', 'include')
install_headers('include/xbd/error.h', 'include/xbd/xbd.h', subdir: 'xbd')

subdir('user/base')
subdir('user/engine/core')
subdir('user/engine/store')
subdir('user/engine/direct')
subdir('user/engine/replica')
subdir('user/engine/coordinator')
subdir('user/engine/block')
subdir('user/engine/view')
subdir('user/engine/book')
subdir('user/engine/placement')
subdir('user/engine/health')
subdir('kern')
subdir('user/sys/io')
subdir('user/sys/config')
subdir('user/sys/keys')
subdir('user/sys/net')
subdir('user/control/meta')
subdir('user/control/admin')
subdir('user/control')
subdir('user/volume')
subdir('user/serve/frontend/nbd')
subdir('user/serve/frontend/nvme')
subdir('user/serve/frontend/ublk')
subdir('user/serve/frontend/vhost')
subdir('user/serve/device')
subdir('user/serve/lib')
subdir('user/serve/export')
subdir('user/serve/service')
subdir('user/serve/node')
subdir('user/fio')
subdir('user/ops')
subdir('user/ops/host')
subdir('user/ops/members')
subdir('user/ops/setup')
subdir('user/observe/trace')
subdir('user/observe/survey')
subdir('user/observe/bench')
subdir('user/observe/peers')
subdir('user/observe/notify')
subdir('user/observe/metrics')
subdir('user/cmd')
subdir('user/platform/systemd')
subdir('user/platform/pve')
subdir('user/platform/csi')
install_data('scripts/monitoring/alerts.yml', 'scripts/monitoring/dashboard.json', 'scripts/monitoring/prometheus.yml',
    install_dir: get_option('datadir') / 'xbd/monitoring')
subdir('user/doc')
if get_option('tests')
    subdir('tests')
endif
