# SPDX-License-Identifier: BSD-2-Clause
# Decides when a disk's devices come and go. Proxmox activates and deactivates a disk from many tasks at once, and may
# do either without the other. So a socket needs neither, and a device stays while it is open or a task has claimed it.
package Xbd::Activation;

use v5.36;

use List::Util qw(uniq);

use Xbd::Claims;
use Xbd::Command qw(list_dir);
use Xbd::Device;
use Xbd::Host;

my sub remove_unused ($claims) {
    $claims->forget() if Xbd::Device::remove_unused($claims->{source});
    return;
}

sub activate ($source) {
    Xbd::Host::wait_for_cluster(sub { Xbd::Host::offer($source, 1) });
    return;
}

sub deactivate ($source) {
    my $claims = Xbd::Claims->acquire($source);
    $claims->drop_spent();
    $claims->give_up();
    my ($task) = $claims->list_tasks() or return remove_unused($claims);
    die "$source cannot leave this host: process $task has mapped it, and may still use it\n"
        if Xbd::Device::is_for_container($source) && !Xbd::Device::is_open($source);
    return;
}

# Before a change that needs the disk closed, and that xbd refuses otherwise. Proxmox has locked the guest for it.
sub close_disk ($source) {
    remove_unused(Xbd::Claims->acquire($source));
    return;
}

sub close_disk_and_snapshots ($volume) {
    my @names = (Xbd::Claims::list_sources(), list_dir($Xbd::Host::FILE_DIR), list_dir(Xbd::Host::run_dir()));
    close_disk($_) for $volume, uniq(map { /\A(\Q$volume\E@[\w.-]+?)(?:\.nbd)?\z/ } @names);
    return;
}

# Only QEMU opens a device just once. The task that has formatted one may still mount it.
my sub remove_if_abandoned ($source, $open_files) {
    my $claims = Xbd::Claims->acquire($source, 1) // return;
    $claims->drop_spent() if Xbd::Device::is_for_guest($source);
    return if $claims->list_tasks() || Xbd::Device::is_open($source, $open_files);
    remove_unused($claims);
    return;
}

# Proxmox deactivates neither a disk that it has unplugged, nor those of a task that was killed, nor a template's.
sub deactivate_abandoned () {
    my @sources = Xbd::Claims::list_sources();
    my $open_files = @sources ? Xbd::Device::list_open_files() : undef;
    eval { remove_if_abandoned($_, $open_files); 1 } or warn $@ for @sources;
    return;
}

# A device that is left from an earlier run counts as an old writer if the guest has run elsewhere since.
my sub claim_anew ($source) {
    my $claims = Xbd::Claims->acquire($source);
    $claims->drop_spent();
    remove_unused($claims) if !$claims->list_tasks() && Xbd::Device::is_mapped($source) && !Xbd::Device::is_open($source);
    return $claims;
}

my sub map_claimed ($claims, $map) {
    $claims->take();
    my $device = $map->($claims->{source});
    $claims->take();
    return $device;
}

# A ublk device for a VM that is about to open the disk, or undef. Any other user gets the socket.
sub map_for_guest ($volume) {
    my $claims = claim_anew($volume);
    Xbd::Host::try_to_offer($volume);
    my $is_own = (grep { $_ == $$ } $claims->list_tasks()) && Xbd::Device::is_for_guest($volume);
    return Xbd::Device::is_open($volume) ? undef : Xbd::Device::link_path($volume) if $is_own;
    return undef if Xbd::Device::find($volume);
    return map_claimed($claims, \&Xbd::Device::map_for_guest);
}

sub map_loop_device ($source) {
    activate($source);
    return map_claimed(claim_anew($source), \&Xbd::Device::map_loop_device);
}

sub map_for_container ($source) {
    activate($source);
    my $claims = Xbd::Claims->acquire($source);
    $claims->drop_spent();
    return map_claimed($claims, \&Xbd::Device::map_for_container);
}

1;
