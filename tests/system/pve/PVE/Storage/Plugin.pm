# SPDX-License-Identifier: BSD-2-Clause
# Stands in for the base class of Proxmox's storage plugins.
package PVE::Storage::Plugin;
use v5.36;
use Fcntl qw(LOCK_EX);

our @SHARED_STORAGE;

sub find_free_diskname ($class, $storeid, $scfg, $vmid, @) {
    my %taken = map { $_->{volid} =~ /-disk-(\d+)\z/ ? ($1 => 1) : () } $class->list_images($storeid, $scfg, $vmid)->@*;
    my $number = 0;
    $number++ while $taken{$number};
    return "vm-$vmid-disk-$number";
}

sub cluster_lock_storage ($class, $name, $shared, $timeout, $func) {
    open(my $lock, '>', "$ENV{PVE_DIR}/../lock-$name") or die "$name: $!\n";
    flock($lock, LOCK_EX) or die "$name: $!\n";
    return $func->();
}

1;
