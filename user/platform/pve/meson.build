# SPDX-License-Identifier: BSD-2-Clause
# The storage plugin for Proxmox VE, which looks only in /usr/share/perl5.
perl_dir = get_option('datadir') / 'perl5'
install_data('PVE/Storage/Custom/XbdPlugin.pm', install_dir: perl_dir / 'PVE/Storage/Custom')
install_data('Xbd/Activation.pm', 'Xbd/Claims.pm', 'Xbd/Command.pm', 'Xbd/Config.pm', 'Xbd/Device.pm', 'Xbd/Host.pm',
    'Xbd/Names.pm', 'Xbd/Qemu.pm', 'Xbd/Stream.pm', 'Xbd/Transfer.pm', install_dir: perl_dir / 'Xbd')
install_data('xbd-pve-file@.service', install_dir: systemd_dir)
