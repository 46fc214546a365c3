# SPDX-License-Identifier: BSD-2-Clause
# Reads a VM's configuration, because Proxmox does not tell a plugin a disk's cache mode.
package Xbd::Config;

use v5.36;

use List::Util qw(all);

use Xbd::Command qw(read_file);

# The target of a migration finds the file under the source's name.
our $NODES_DIR = '/etc/pve/nodes';

# The options of each drive with this disk, now or after pending changes.
my sub list_drives ($vmid, $volid) {
    my @drives;
    for my $path (glob("$NODES_DIR/*/qemu-server/$vmid.conf")) {
        my ($current, @sections) = split(/^(?=\[)/m, read_file($path));
        push @drives, map { /^(?:ide|sata|scsi|virtio|efidisk)[0-9]+:\s*(\S+)/mg } $current // '', grep { /\A\[PENDING\]/i } @sections;
    }
    return grep { /(?:\A|,)(?:(?:file|volume)=)?\Q$volid\E(?:,|\z)/ } @drives;
}

# False also if the disk is not known, as the target of a move.
sub bypasses_page_cache ($vmid, $volid) {
    my @drives = list_drives($vmid, $volid);
    return @drives && all { !/(?:\A|,)cache=(?!(?:none|directsync)(?:,|\z))/ } @drives;
}

1;
