# SPDX-License-Identifier: BSD-2-Clause
# Maps Proxmox's names to xbd's. The results must never change: existing disks are found by them.
package Xbd::Names;

use v5.36;

use Digest::SHA qw(sha256_hex);

# PREFIX.DISK@SNAPSHOT has at most 63 characters, so xbd uses it unchanged for sockets and devices.
use constant { PREFIX_MAX => 12, DISK_MAX => 29, SNAPSHOT_MAX => 20, HASH_DIGITS => 8 };

# No mapped name has a dot, so this is no user's snapshot.
use constant TEMPLATE_SNAPSHOT => 'pve.template';

# Ends the name of a disk whose size is no multiple of 4 KiB. Such a disk grows in sectors, and others in blocks.
use constant EXACT => '.exact';

# A result maps to itself. Proxmox can therefore use it in place of the name that it asked for.
sub fit ($name, $max) {
    return $1 if length($name) <= $max && $name =~ /\A([A-Za-z0-9][A-Za-z0-9_-]*)\z/;
    utf8::encode($name) if utf8::is_utf8($name);
    my $start = $name =~ s/[^A-Za-z0-9_-]/_/gr =~ s/\A(?![A-Za-z0-9])/x/r;
    return substr($start, 0, $max - HASH_DIGITS - 1) . '-' . substr(sha256_hex($name), 0, HASH_DIGITS);
}

sub prefix ($storeid, $scfg) {
    return fit($scfg->{'xbd-prefix'} // $storeid, PREFIX_MAX) . '.';
}

# The empty volume that reserves a storage's prefix.
sub marker ($storeid, $scfg) {
    return prefix($storeid, $scfg) . 'storage';
}

sub is_exact ($volname) {
    return substr($volname, -length(EXACT)) eq EXACT;
}

my sub strip_exact ($volname) {
    return is_exact($volname) ? substr($volname, 0, -length(EXACT)) : $volname;
}

sub disk ($volname, $needs_exact = 0) {
    return fit($volname, DISK_MAX) if !$needs_exact && !is_exact($volname);
    return fit(strip_exact($volname), DISK_MAX - length(EXACT)) . EXACT;
}

# The names that one disk can have, depending on its size and on whether its guest is a template.
sub variants ($volname) {
    my $rest = strip_exact($volname) =~ s/\A(?:vm|base)//r;
    return map { (disk("$_$rest"), disk("$_$rest", 1)) } qw(vm base);
}

# Returns the guest's ID and whether the disk is a template's, or nothing if this is no disk's name.
sub parse ($volname) {
    my ($kind, $vmid) = $volname =~ /\A(vm|base)-([0-9]{1,9})-./s or return;
    return ($vmid, $kind eq 'base' ? 1 : undef);
}

sub volume ($storeid, $scfg, $volname) {
    return prefix($storeid, $scfg) . disk($volname);
}

sub snapshot ($storeid, $scfg, $volname, $snap) {
    return volume($storeid, $scfg, $volname) . '@' . fit($snap, SNAPSHOT_MAX);
}

# What clients open. A template is read from its snapshot, which many hosts can export at once.
sub source ($storeid, $scfg, $volname, $snap) {
    return snapshot($storeid, $scfg, $volname, $snap) if length $snap;
    my (undef, $is_base) = parse($volname);
    return volume($storeid, $scfg, $volname) . ($is_base ? '@' . TEMPLATE_SNAPSHOT : '');
}

1;
