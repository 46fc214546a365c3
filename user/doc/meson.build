# SPDX-License-Identifier: BSD-2-Clause
# man.py looks for lowdown itself, so that the programs can be built without it.
make_man = find_program('man.py')
foreach page : ['xbd.7', 'xbd-libvirt.7', 'xbd-pve.7', 'xbd-csi.8', 'libxbd.3']
    man_targets += custom_target('man_' + page.underscorify(), output: page, depfile: page + '.d',
        command: [make_man, '@OUTPUT@', '@DEPFILE@'], build_by_default: true,
        install: has_csi or page != 'xbd-csi.8', install_dir: get_option('mandir') / 'man' + page.split('.')[-1])
endforeach
