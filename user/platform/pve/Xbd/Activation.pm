# SPDX-License-Identifier: BSD-2-Clause
# Decides when a disk's devices come and go. Proxmox activates and deactivates a disk from many tasks at once, and may
# do either without the other. So a socket needs neither, and a device stays while it is open or a task has claimed
# it. A claim is a shared lock on a file. It ends with its process, or expires: a backup job lives for hours.
package Xbd::Activation;

use v5.36;

use Fcntl qw(LOCK_EX LOCK_NB LOCK_SH LOCK_UN);
use List::Util qw(uniq);

use Xbd::Command qw(untaint);
use Xbd::Device;
use Xbd::Host;

use constant ABANDONED_SECONDS => 60;
use constant EXPIRED_SECONDS => 600;

our $PID_DIR = '/run/qemu-server';

# By process, because Proxmox forks its tasks. Each has the lock, and perhaps the device that it has made for a VM.
my %claims;

my sub claim_dir () {
    return "$Xbd::Host::FILE_DIR/.claims";
}

my sub list_dir ($path) {
    opendir(my $dir, $path) or return;
    return map { untaint($_) } grep { !/\A\./ } readdir($dir);
}

my sub claim_path ($source) {
    return untaint(claim_dir() . "/$source");
}

my sub claim_age ($source) {
    return time() - ((stat(claim_path($source)))[9] // time());
}

# Keeps a claim from being renewed and expired at once.
my sub lock_claim_dir () {
    open(my $lock, '<', claim_dir()) or die 'cannot open ' . claim_dir() . ": $!\n";
    1 until flock($lock, LOCK_EX) || !$!{EINTR};
    return $lock;
}

# undef: with LOCK_NB, another task has a claim.
my sub lock_claim ($source, $mode) {
    my $path = claim_path($source);
    mkdir($_, 0700) for $Xbd::Host::FILE_DIR, claim_dir();
    while (1) {
        open(my $lock, '>>', $path) or die "cannot create $path: $!\n";
        if (flock($lock, $mode)) {
            return $lock if (stat($lock))[3]; # else it was removed meanwhile
        } elsif (!$!{EINTR}) {
            return undef if $!{EWOULDBLOCK};
            die "cannot lock $path: $!\n";
        }
    }
}

my sub own_claim ($source) {
    my $claim = $claims{$$}{$source};
    return $claim if $claim && (stat($claim->{lock}))[3];
    delete $claims{$$}{$source};
    return undef;
}

# False if the lock has expired meanwhile.
my sub renew ($lock) {
    my $dir_lock = lock_claim_dir();
    utime(undef, undef, $lock);
    return (stat($lock))[3];
}

my sub claim ($source) {
    while (1) {
        my $claim = own_claim($source) // ($claims{$$}{$source} = { lock => lock_claim($source, LOCK_SH) });
        return $claim if renew($claim->{lock});
    }
}

my sub drop_claim ($source) {
    my $claim = delete $claims{$$}{$source} or return;
    flock($claim->{lock}, LOCK_UN);
    return;
}

# Its devices are then open, so claims can expire early, and an attempt to remove them would only waste seconds.
my sub is_guest_running ($source) {
    my ($vmid) = $source =~ /\.(?:vm|base)-([0-9]+)-/ or return 0;
    return -e "$PID_DIR/$vmid.pid" || -d "/sys/fs/cgroup/lxc/$vmid";
}

# A guest that runs has opened its devices. The new file marks them for deactivate_abandoned.
my sub expire_claims ($source) {
    return if !-e claim_path($source);
    my $dir_lock = lock_claim_dir();
    return if claim_age($source) < (is_guest_running($source) ? ABANDONED_SECONDS : EXPIRED_SECONDS);
    unlink(claim_path($source));
    open(my $file, '>>', claim_path($source)) or die 'cannot create ' . claim_path($source) . ": $!\n";
    return;
}

my sub remove_unused ($source, $is_forced = 0) {
    return Xbd::Device::remove_unused($source) && Xbd::Host::stop_older_unit($source, $is_forced);
}

sub activate ($source) {
    claim($source) if Xbd::Host::depends_on_older_unit($source);
    Xbd::Host::wait_for_cluster(sub { Xbd::Host::offer($source, 1) });
    return;
}

sub deactivate ($source) {
    drop_claim($source);
    my $lock = lock_claim($source, LOCK_EX | LOCK_NB);
    expire_claims($source) if !$lock;
    $lock //= lock_claim($source, LOCK_EX | LOCK_NB) // return;
    unlink(claim_path($source)) if renew($lock) && remove_unused($source);
    return;
}

# Before a change that needs the disk closed, and that xbd refuses otherwise. Proxmox has locked the guest for it.
sub close_disk ($source) {
    drop_claim($source);
    remove_unused($source, 1);
    return;
}

sub close_disk_and_snapshots ($volume) {
    my @names = (list_dir(claim_dir()), list_dir($Xbd::Host::FILE_DIR), list_dir(Xbd::Host::run_dir()));
    close_disk($_) for $volume, uniq(map { /\A(\Q$volume\E@[\w.-]+?)(?:\.nbd)?\z/ } @names);
    return;
}

# Proxmox deactivates neither a disk that it has unplugged, nor those of a task that was killed.
sub deactivate_abandoned () {
    for my $source (list_dir(claim_dir())) {
        next if own_claim($source) || claim_age($source) < ABANDONED_SECONDS;
        eval { is_guest_running($source) ? expire_claims($source) : deactivate($source); 1 } or warn $@;
    }
    return;
}

# A device that is left from an earlier run counts as an old writer if the guest has run elsewhere since.
my sub claim_anew ($volume) {
    deactivate($volume) if !(own_claim($volume) // {})->{is_anew} && !is_guest_running($volume);
    my $claim = claim($volume);
    $claim->{is_anew} = 1;
    return $claim;
}

# A new ublk device for a VM that is about to open the disk, or undef. Any other user gets the socket.
sub map_for_guest ($volume) {
    my $own = (own_claim($volume) // {})->{device};
    return $own if $own && -b $own && !is_guest_running($volume);
    my $claim = claim_anew($volume);
    Xbd::Host::try_to_offer($volume);
    return undef if Xbd::Device::find($volume) || Xbd::Host::depends_on_older_unit($volume);
    return $claim->{device} = Xbd::Device::map_for_guest($volume);
}

sub map_loop_device ($source) {
    claim_anew($source);
    activate($source);
    claim($source); # the wait may have taken minutes
    return Xbd::Device::map_loop_device($source);
}

sub map_for_container ($source) {
    activate($source);
    claim($source);
    return Xbd::Device::map_for_container($source);
}

1;
