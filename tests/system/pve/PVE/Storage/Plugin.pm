# SPDX-License-Identifier: BSD-2-Clause
# Stands in for the base class of Proxmox's storage plugins.
package PVE::Storage::Plugin;
use v5.36;
use Fcntl qw(LOCK_EX);

our @SHARED_STORAGE;

sub cluster_lock_storage ($class, $name, $shared, $timeout, $func) {
    open(my $lock, '>', ($ENV{PVE_LOCKS} // "$ENV{PVE_DIR}/..") . "/lock-$name") or die "$name: $!\n";
    flock($lock, LOCK_EX) or die "$name: $!\n";
    return $func->();
}

1;
