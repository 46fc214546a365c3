# SPDX-License-Identifier: BSD-2-Clause
# Exports, block devices and files on this host. A source is VOLUME or VOLUME@SNAPSHOT.
# No unit is enabled: after a reboot, a host must not serve the disks of guests that have moved.
package Xbd::Host;

use v5.36;

use List::Util qw(head max);
use Sys::Hostname qw(hostname);
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);

use Xbd::Command qw(losetup query systemctl untaint wait_until xbd);

use constant { STANDBYS_MAX => 16, DISCONNECT_TIMEOUT => 2, MOUNT_TIMEOUT => 10, TAKEOVER_TIMEOUT => 15 };
use constant { CLUSTER_TIMEOUT => 120, BOOT_TIMEOUT => 600 };

my %IS_TEMPORARY = map { $_ => 1 } qw(METADATA_UNREACHABLE METADATA_UNCERTAIN NO_MAJORITY TIMEOUT LOCKED);

our $FILE_DIR = '/run/xbd-pve'; # as in xbd-pve-file@.service

my sub settings () {
    return state $settings //= query('config', 'show');
}

my sub is_snapshot ($source) {
    return $source =~ /@/;
}

my sub unit ($source) {
    return (is_snapshot($source) ? 'xbd-export' : 'xbd-standby') . "\@$source.service";
}

my sub file_path ($source) {
    return "$FILE_DIR/$source/data";
}

my sub list_devices () {
    return query('map')->@*;
}

my sub list_loop_devices ($source) {
    return losetup('--noheadings', '--output', 'NAME', '--associated', file_path($source));
}

my sub count_clients ($source) {
    return eval { query('status', $source)->{clients} } // 0;
}

sub socket_path ($source) {
    return untaint(settings()->{run_dir} . "/$source.nbd");
}

sub name () {
    return settings()->{export}{host} || hostname() =~ s/\..*//r;
}

# The latest hosts come first, so the source of a migration stays in a full list.
my sub name_standby ($volume) {
    my $host = name();
    my @hosts = query('volume', 'standby', $volume)->{standbys}->@*;
    return if @hosts && $hosts[0] eq $host;
    my $list = join(',', head(STANDBYS_MAX, $host, grep { $_ ne $host } @hosts));
    xbd('volume', 'standby', $volume, $list, '--no-start');
    return;
}

# During a shutdown the unit is ordered to stop after the guests, so the caller would wait for itself.
my sub stop_unit ($unit) {
    return systemctl('stop', $unit, '--job-mode=ignore-dependencies');
}

# Proxmox starts each guest once, and after a power failure etcd and the nodes may come later than this host.
my sub wait_for_cluster ($step) {
    my $error;
    wait_until(max(CLUSTER_TIMEOUT, BOOT_TIMEOUT - clock_gettime(CLOCK_MONOTONIC)), sub {
        $error = eval { $step->(); 1 } ? '' : $@;
        return 1 if !$error || !$IS_TEMPORARY{$Xbd::Command::error_code};
        sleep(1);
        return 0;
    });
    die $error if $error;
    return;
}

my sub start_unit ($unit, $is_ready = sub { 1 }) {
    return if eval {
        systemctl('start', $unit);
        wait_until(MOUNT_TIMEOUT, $is_ready) or die "timed out\n";
    };
    my $error = $@ =~ s/\n\z//r;
    local $Xbd::Command::error_code; # that of the start counts
    stop_unit($unit); # else it retries forever
    die "cannot start $unit ($error): see \"xbd status\" and \"journalctl -u $unit\"\n";
}

# An export keeps serving its snapshot after another host has deleted it and reused the name.
my sub stop_outdated_export ($source) {
    return if !-e socket_path($source);
    my $status = eval { query('status', $source) } or return;
    my ($volume) = split(/@/, $source);
    return if grep { $_->{id} eq $status->{snapshot}{id} } query('snapshot', 'list', $volume)->{snapshots}->@*;
    deactivate($source);
    die "a deleted snapshot is still in use as $source: stop the tasks that read it\n" if count_clients($source);
    return;
}

sub activate ($source) {
    wait_for_cluster(sub {
        is_snapshot($source) ? stop_outdated_export($source) : name_standby($source);
        start_unit(unit($source));
    });
    return;
}

# With NBD, because ublk devices cannot grow on the kernels of Proxmox VE 8 and 9.0.
sub map_device ($source) {
    wait_for_cluster(sub { xbd('volume', 'handover', $source) }) if !is_snapshot($source);
    return untaint(xbd('map', $source, '--driver', 'nbd')->{device});
}

# A volume of "xbd map" is never handed over, but both hosts of a migration open the TPM state.
# The file alone would not do: swtpm_setup deletes a regular file to clear it.
sub map_loop_device ($source) {
    start_unit("xbd-pve-file\@$source.service", sub { -f file_path($source) });
    return (list_loop_devices($source))[0] // (losetup('--find', '--show', file_path($source)))[0];
}

sub unmap ($source) {
    if (-d "$FILE_DIR/$source") {
        losetup('--detach', $_) for list_loop_devices($source);
        stop_unit("xbd-pve-file\@$source.service");
    }
    xbd('unmap', $source) if grep { $_->{volume} eq $source } list_devices();
    return;
}

# The kernel's NBD client learns a new size only when the export restarts; its I/O waits meanwhile.
sub grow_device ($volume, $size) {
    return if !grep { $_->{volume} eq $volume && $_->{size} < $size } list_devices();
    systemctl('restart', unit($volume));
    map_device($volume);
    return;
}

# A standby without clients gets its volume only if no other host has it.
sub owns_unused ($volume) {
    return wait_until(TAKEOVER_TIMEOUT, sub { query('status', $volume)->{shards} }) && !count_clients($volume);
}

sub stop ($source) {
    return stop_unit(unit($source));
}

sub stop_if_unused ($source) {
    wait_until(DISCONNECT_TIMEOUT, sub { !count_clients($source) }) or return 0;
    stop($source);
    return 1;
}

# Several tasks may read a snapshot; the last one stops it.
sub deactivate ($source) {
    unmap($source);
    return if stop_if_unused($source) || is_snapshot($source);
    die "volume $source is in use: a program is connected to " . socket_path($source) . "\n";
}

# Proxmox leaves snapshots active after it has copied them.
sub deactivate_with_snapshots ($volume) {
    deactivate($volume);
    opendir(my $dir, settings()->{run_dir}) or return;
    deactivate($_) for map { /\A(\Q$volume\E@[\w.-]+)\.nbd\z/ } readdir($dir);
    return;
}

1;
