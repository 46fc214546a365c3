# SPDX-License-Identifier: BSD-2-Clause
# BPF programs. Each is compiled by clang and comes to its loader as a generated header,
# NAME.skel.h; no file is needed at run time.
clang = find_program('clang-22')
bpftool_search = run_command('../scripts/find-bpftool', check: false)
if bpftool_search.returncode() != 0
    error(bpftool_search.stderr().strip())
endif
bpftool = find_program(bpftool_search.stdout().strip())
multiarch = host_machine.cpu_family() + '-linux-gnu'
bpf_command = [clang, '-target', 'bpf', '-std=gnu23', '-mcpu=v3', '-O2', '-g', '-Wall', '-Wextra', '-Wno-unused-parameter',
    '-Wno-missing-field-initializers', '-Wno-address-of-packed-member',
    '-I' + meson.project_source_root(), '-I' + meson.current_source_dir()]
if get_option('werror')
    bpf_command += '-Werror'
endif
bpf_command += '-I' + meson.get_external_property('sys_root', '') + '/usr/include/' + multiarch
# For programs that look into processes: how this machine's registers are called.
bpf_arch = {'x86_64': 'x86', 'aarch64': 'arm64', 'riscv64': 'riscv'}.get(host_machine.cpu_family(), 'unknown')
bpf_command += ['-D__TARGET_ARCH_' + bpf_arch]
bpf_command += ['-MD', '-MF', '@DEPFILE@', '-c', '@INPUT@', '-o', '@OUTPUT@']

bpf_skel = {}
foreach name, skeleton : {'xdp_node': 'xdp_node', 'ackagg': 'ackagg_bpf', 'fanout': 'fanout_bpf', 'exports': 'exports_bpf',
    'trace': 'trace_bpf'}
    obj = custom_target(name, input: name + '.bpf.c', output: name + '.bpf.o', depfile: name + '.bpf.d',
        command: bpf_command)
    bpf_skel += {name: custom_target(name + '_skel', input: obj, output: name + '.skel.h',
        command: [bpftool, 'gen', 'skeleton', '@INPUT@', 'name', skeleton], capture: true)}
endforeach
