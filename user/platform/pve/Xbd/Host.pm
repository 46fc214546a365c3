# SPDX-License-Identifier: BSD-2-Clause
# The sockets of disks on this host, which its export service provides. A source is VOLUME or VOLUME@SNAPSHOT.
package Xbd::Host;

use v5.36;

use IO::Socket::UNIX;
use List::Util qw(any head max);
use Sys::Hostname qw(hostname);
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);

use Xbd::Command qw(query systemctl untaint wait_until xbd);

use constant { STANDBYS_MAX => 16, OFFER_TIMEOUT => 10, CLOSE_TIMEOUT => 15 };
use constant { CLUSTER_TIMEOUT => 120, BOOT_TIMEOUT => 600, SERVICE => 'xbd-volumes.service' };

my %IS_TEMPORARY = map { $_ => 1 } qw(METADATA_UNREACHABLE METADATA_UNCERTAIN NO_MAJORITY TIMEOUT LOCKED CONFLICT);
my %STOPS_IO = map { $_ => 1 } qw(VOLUME_NO_QUORUM BASE_UNAVAILABLE BASE_UNKNOWN);

our $FILE_DIR = '/run/xbd-pve'; # as in xbd-pve-file@.service

my sub settings () {
    return state $settings //= query('config', 'show');
}

sub run_dir () {
    return untaint(settings()->{run_dir});
}

sub name () {
    return settings()->{export}{host} || hostname() =~ s/\..*//r;
}

sub is_snapshot ($source) {
    return $source =~ /@/;
}

my sub volume_of ($source) {
    return $source =~ s/@.*//sr;
}

my sub socket_path ($source) {
    return run_dir() . "/$source.nbd";
}

my sub listens ($source) {
    return !!IO::Socket::UNIX->new(Peer => untaint(socket_path($source)));
}

# The socket, and the name of the export. A snapshot has a socket only with an export of its own.
sub address ($source) {
    return (socket_path($source), '') if !is_snapshot($source) || listens($source);
    return (socket_path(volume_of($source)), $source);
}

sub uri ($source) {
    my ($socket, $name) = address($source);
    return "nbd+unix:///$name?socket=$socket";
}

# During a shutdown the unit is ordered to stop after the guests, so the caller would wait for itself.
sub stop_unit ($unit) {
    return systemctl('stop', $unit, '--job-mode=ignore-dependencies');
}

sub start_unit ($unit, $is_ready = sub { 1 }) {
    return if eval {
        systemctl('start', $unit);
        wait_until(OFFER_TIMEOUT, $is_ready) or die "timed out\n";
    };
    my $error = $@ =~ s/\n\z//r;
    local $Xbd::Command::error_code; # that of the start counts
    stop_unit($unit) if $unit ne SERVICE; # else it retries forever
    die "cannot start $unit ($error): see \"xbd status\" and \"journalctl -u $unit\"\n";
}

# Proxmox starts each guest once, and after a power failure etcd and the nodes may come later than this host.
sub wait_for_cluster ($step) {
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

# Plugins up to 0.1.4 have named each host that used the disk. An empty list names all hosts.
my sub name_this_host ($volume, $info) {
    my @hosts = $info->{standbys}->@* or return;
    my $is_closed = $info->{state} eq 'not exported';
    return if !$is_closed && any { $_ eq name() } @hosts;
    xbd('volume', 'standby', $volume, $is_closed ? '--none' : join(',', head(STANDBYS_MAX, name(), @hosts)),
        '--no-start', '--expect=' . join(',', @hosts));
    return;
}

my sub check_majority ($volume, $info) {
    my @causes = grep { $STOPS_IO{ $_->{code} } } $info->{warnings}->@*;
    return if !@causes && $info->{reachable};
    $Xbd::Command::error_code = 'NO_MAJORITY';
    die "too few nodes of volume $volume respond: see \"xbd status\"\n";
}

# An export of its own keeps serving a snapshot after another host has deleted it and reused the name.
my sub check_snapshot ($source) {
    my ($volume, $name) = split(/@/, $source);
    my ($snapshot) = grep { $_->{name} eq $name } query('snapshot', 'list', $volume)->{snapshots}->@*
        or die "volume $volume has no snapshot $name\n";
    my $served = listens($source) && eval { query('status', $source)->{snapshot}{id} };
    die "a deleted snapshot is still in use as $source: stop the tasks that read it\n"
        if $served && $served ne $snapshot->{id};
    return;
}

sub offer ($source, $needs_majority = 0) {
    my $volume = volume_of($source);
    my $info = query('volume', 'info', $volume);
    name_this_host($volume, $info);
    check_majority($volume, $info) if $needs_majority;
    start_unit(SERVICE) if !listens($volume);
    wait_until(OFFER_TIMEOUT, sub { listens($volume) })
        or die "this host does not offer volume $volume: see \"journalctl -u ${\SERVICE}\"\n";
    check_snapshot($source) if is_snapshot($source);
    return;
}

# Proxmox also asks for the path of a disk that it has not activated, or that does not exist.
sub try_to_offer ($source) {
    local $@;
    eval { offer($source) } if !listens(volume_of($source));
    return;
}

# The service closes a volume some seconds after its last client has left.
sub await_closed ($volume) {
    return wait_until(CLOSE_TIMEOUT, sub { query('volume', 'info', $volume)->{state} eq 'not exported' });
}

1;
