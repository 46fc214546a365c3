# SPDX-License-Identifier: BSD-2-Clause
# The temporary volume of an import and the temporary snapshot of an export, and their removal.
package Xbd::Transfer;

use v5.36;

use Digest::SHA qw(sha256_hex);
use Fcntl qw(LOCK_EX LOCK_NB);

use Xbd::Activation;
use Xbd::Command qw(untaint xbd xbd_unlocked xbd_unused);
use Xbd::Host;
use Xbd::Names;
use Xbd::Stream;

# Returns a tag that no other running transfer has, and its lock. Tags are reused, so anything that already has
# this one was left by a transfer that was killed.
my sub lock_tag () {
    mkdir($Xbd::Host::FILE_DIR, 0700);
    for (my $slot = 0;; $slot++) {
        my $path = "$Xbd::Host::FILE_DIR/transfer-$slot";
        open(my $lock, '>', $path) or die "cannot create $path: $!\n";
        my $tag = substr(sha256_hex(Xbd::Host::name() . "/$slot"), 0, Xbd::Names::HASH_DIGITS());
        return (untaint($tag), $lock) if flock($lock, LOCK_EX | LOCK_NB);
        die "cannot lock $path: $!\n" if !$!{EWOULDBLOCK};
    }
}

# Proxmox stops a task with SIGTERM, and pvesm has no handler.
my sub run_and_clean_up ($work, $leftover, $clean_up) {
    local @SIG{qw(HUP INT TERM PIPE)} = (sub (@) { }) x 4; # programs would inherit IGNORE
    my $result = eval {
        local @SIG{qw(HUP INT TERM)} = (sub ($name, @) { die "interrupted by SIG$name\n" }) x 3;
        $work->();
    };
    my $error = $@;
    eval { $clean_up->(); 1 } or warn "$leftover may be left: $@";
    die $error if $error;
    return $result;
}

my sub delete_partial_disks ($prefix, $tag) {
    my @volumes = map { $_->{name} } xbd('volume', 'list', '--brief')->{volumes}->@*;
    for my $volume (map { /\A(\Q$prefix\Evm-[0-9]+-partial-$tag)\z/ } @volumes) {
        Xbd::Activation::close_disk($volume);
        xbd_unused('volume', 'delete', $volume, '--with-snapshots');
    }
    return;
}

# $create and $publish get the name of a temporary volume; $publish renames it once it is complete. A guest can
# therefore never start from half a disk. Returns the result of $publish.
sub import_disk ($input, $prefix, $vmid, $create, $publish) {
    my ($tag, $lock) = lock_tag();
    my $volume = untaint("${prefix}vm-$vmid-partial-$tag");
    my $clean_up = sub { delete_partial_disks($prefix, $tag) };
    $clean_up->();
    return run_and_clean_up(sub {
        $create->($volume);
        Xbd::Activation::activate($volume);
        Xbd::Stream::copy_in($input, $volume);
        return $publish->($volume);
    }, "the volume $volume", $clean_up);
}

my sub export_source ($fh, $source) {
    Xbd::Activation::activate($source);
    return Xbd::Stream::copy_out($source, $fh);
}

my sub has_snapshot ($volume, $name) {
    return grep { $_->{name} eq $name } xbd('snapshot', 'list', $volume)->{snapshots}->@*;
}

# Reading the volume itself would mix old and new data of a running guest, and take the volume from its host.
my sub export_volume ($fh, $volume) {
    my ($tag, $lock) = lock_tag();
    my $name = "pve.export.$tag";
    my $snapshot = "$volume\@$name";
    my $clean_up = sub {
        Xbd::Activation::close_disk($snapshot);
        xbd('snapshot', 'delete', $snapshot) if has_snapshot($volume, $name);
    };
    $clean_up->();
    return run_and_clean_up(sub {
        return export_source($fh, $snapshot) if eval { xbd_unlocked('snapshot', 'create', $snapshot) };
        my $refusal = $@;
        die $refusal if $Xbd::Command::error_code !~ /\A(?:NO_SPACE|TOO_MANY)\z/;
        # Nearly full stores take no snapshot, and neither do very large disks.
        Xbd::Activation::deactivate($volume);
        Xbd::Host::await_closed($volume)
            or die "$volume is in use: stop its guest, because it cannot get a snapshot: $refusal";
        return export_source($fh, $volume);
    }, "the snapshot $snapshot", $clean_up);
}

sub export_disk ($fh, $source) {
    return Xbd::Host::is_snapshot($source) ? export_source($fh, $source) : export_volume($fh, $source);
}

1;
