# SPDX-License-Identifier: BSD-2-Clause
# The block devices of disks on this host. A source is VOLUME or VOLUME@SNAPSHOT.
package Xbd::Device;

use v5.36;

use Fcntl qw(O_EXCL O_RDONLY);
use List::Util qw(any first sum);
use POSIX qw(uname);

use Xbd::Command qw(list_dir program query read_file systemctl untaint xbd);
use Xbd::Host;

my %IS_IN_USE = map { $_ => 1 } qw(IN_USE IN_USE_HERE);

our $LVMCONFIG = '/usr/sbin/lvmconfig';
our $UDEVADM = '/usr/bin/udevadm';

use constant DISCONNECT_TIMEOUT => 2;
use constant FLUSH_TIMEOUT => 10; # as that of xbd unmap

my sub file_path ($source) {
    return "$Xbd::Host::FILE_DIR/$source/data";
}

my sub file_unit ($source) {
    return "xbd-pve-file\@$source.service";
}

my sub list_loop_devices ($source) {
    return if !-d "$Xbd::Host::FILE_DIR/$source";
    return program('losetup', '--noheadings', '--output', 'NAME', '--associated', file_path($source));
}

# As "xbd map" lists it, or undef.
sub find ($source) {
    return first { $_->{volume} eq $source } query('map')->@*;
}

my sub is_ublk ($device) {
    return $device->{kernel_device} =~ /ublk/;
}

sub link_path ($source) {
    return untaint("/dev/xbd/$source");
}

# These run no program, because pvestatd calls them for each disk.
my sub name_mapped ($source) {
    return untaint(readlink(link_path($source)) // '') =~ s{.*/}{}r;
}

my sub list_names ($source) {
    my @loops = -d "$Xbd::Host::FILE_DIR/$source" ? grep { /\Aloop/ } list_dir('/sys/class/block') : ();
    return name_mapped($source) || (), grep { read_file("/sys/class/block/$_/loop/backing_file") eq file_path($source) . "\n" } @loops;
}

sub is_mapped ($source) {
    my @names = list_names($source);
    return !!@names;
}

sub is_for_guest ($source) {
    return name_mapped($source) =~ /\Aublk/ ? 1 : 0;
}

sub is_for_container ($source) {
    return name_mapped($source) =~ /\Anbd/ ? 1 : 0;
}

# Completed reads and writes; undef if it has no device.
sub count_requests ($source) {
    return sum(map { (split(' ', read_file("/sys/class/block/$_/stat")))[0, 4] } list_names($source));
}

sub list_open_files () {
    my %is_open;
    for my $pid (grep { /\A[0-9]+\z/ } list_dir('/proc')) {
        $is_open{ readlink("/proc/$pid/fd/$_") // '' } = 1 for list_dir("/proc/$pid/fd");
    }
    return \%is_open;
}

# The mount of a container is in its own namespace, but keeps others from an exclusive open.
sub is_open ($source, $open_files = undef) {
    my @names = list_names($source) or return 0;
    $open_files //= list_open_files();
    return 1 if any { $open_files->{"/dev/$_"} } @names;
    return is_for_container($source) && !sysopen(my $device, link_path($source), O_RDONLY | O_EXCL) && $!{EBUSY};
}

# Its probes are no use of the device.
my sub await_udev ($device) {
    local ($@, $Xbd::Command::error_code);
    eval { program($UDEVADM, 'settle', '--timeout=10') } if -x $UDEVADM && -S '/run/udev/control';
    return $device;
}

# "a", "r" or '': the first pattern that matches decides.
my sub apply_filter ($filter, $path) {
    local $@;
    my $rule = first { my $pattern = substr($_, 2, -1); eval { $path =~ /$pattern/ } } $filter =~ /"([ar][^"]{2,})"/g;
    return substr($rule // '', 0, 1);
}

# The host would activate a guest's volume groups. LVM takes a device if its filter accepts one of the device's names.
my sub is_hidden_from_lvm ($volume) {
    return 1 if !-x $LVMCONFIG;
    return any {
        my $filter = $_;
        apply_filter($filter, link_path($volume)) eq 'r' && !any { apply_filter($filter, $_) eq 'a' } '/dev/ublkb0', '/dev/block/259:0';
    } grep { /\A\s*(?:global_)?filter=/ } program($LVMCONFIG, '--typeconfig', 'full', 'devices');
}

# A ublk device for a VM, or undef.
sub map_for_guest ($volume) {
    return undef if !is_hidden_from_lvm($volume);
    my $device = eval { xbd('map', $volume, '--guest', '--sector-size', 512) };
    warn "$volume uses NBD: $@" if !$device && $Xbd::Command::error_code ne 'UNSAFE' && -e '/dev/ublk-control';
    return $device && await_udev(untaint($device->{device}));
}

# With NBD, because ublk devices cannot grow on the kernels of Proxmox VE 8 and 9.0.
sub map_for_container ($source) {
    Xbd::Host::wait_for_cluster(sub { xbd('volume', 'handover', $source) }) if !Xbd::Host::is_snapshot($source);
    return await_udev(untaint(xbd('map', $source, '--driver', 'nbd')->{device}));
}

# It has a page cache, and both hosts of a migration can open it.
# The file alone would not do: swtpm_setup deletes a regular file to clear it.
sub map_loop_device ($source) {
    Xbd::Host::start_unit(file_unit($source), sub { -f file_path($source) });
    my ($device) = list_loop_devices($source);
    return await_udev((program('losetup', '--find', '--show', file_path($source)))[0]) if !$device;
    # Drops the caches, because another host may have written since. The file's first, or a read could refill the device's.
    program('dd', "if=$_", 'iflag=nocache', 'count=0', 'status=none') for file_path($source), $device;
    return $device;
}

# QEMU never flushes EFI variables.
sub flush ($volume) {
    program('sync', $_) for list_loop_devices($volume), grep { -b } "/dev/xbd/$volume";
    return;
}

# A device that nobody has open, but that cannot flush, has the writes of a guest that was killed. They must not land
# later, when the guest may have run on another host.
my sub remove_loop_device ($source) {
    return 1 if !-d "$Xbd::Host::FILE_DIR/$source";
    return 0 if !Xbd::Command::wait_until(DISCONNECT_TIMEOUT, sub { !is_open($source) });
    program('losetup', '--detach', $_) for list_loop_devices($source);
    if (!Xbd::Command::wait_until(FLUSH_TIMEOUT, sub { !list_loop_devices($source) })) {
        return 0 if is_open($source);
        systemctl('kill', file_unit($source), '--signal=KILL');
    }
    Xbd::Host::stop_unit(file_unit($source));
    return 1;
}

# Leaves those that are in use, and returns whether all are gone.
sub remove_unused ($source) {
    my $is_gone = remove_loop_device($source);
    return $is_gone if !find($source) || eval { xbd('unmap', $source) };
    my ($error, $code) = ($@, $Xbd::Command::error_code);
    return 0 if $IS_IN_USE{$code};
    my $device = find($source) or return $is_gone; # xbd removes the device of a guest that has migrated
    die $error if !is_ublk($device) || is_open($source);
    xbd('unmap', $source, '--force');
    return $is_gone;
}

sub check_can_grow ($device) {
    my ($major, $minor) = (uname())[2] =~ /\A([0-9]+)\.([0-9]+)/;
    return if !is_ublk($device) || $major > 6 || $major == 6 && $minor >= 16;
    die "$device->{device} is in use, and cannot grow before Linux 6.16: stop the guest, and resize the disk again\n";
}

sub grow ($volume, $size) {
    my $device = find($volume);
    return if !$device || $device->{size} >= $size;
    if (is_ublk($device)) {
        xbd('map', $volume, '--shared');
    } else {
        map_for_container($volume);
    }
    die "volume $volume has grown, but not $device->{device}: see \"xbd status\"\n" if find($volume)->{size} < $size;
    return;
}

1;
