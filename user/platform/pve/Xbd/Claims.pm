# SPDX-License-Identifier: BSD-2-Clause
# A task claims a disk's device, so that no other task removes it before it is opened. The claim ends when the task gives
# it up or exits. A task may live for hours, so its claim is also spent once the device has had a request.
package Xbd::Claims;

use v5.36;

use Fcntl qw(LOCK_EX LOCK_NB);
use JSON qw(decode_json encode_json);

use Xbd::Command qw(list_dir read_file untaint);
use Xbd::Device;
use Xbd::Host;

# A disk has a file here for as long as it may have a device.
my sub directory () {
    return "$Xbd::Host::FILE_DIR/.claims";
}

sub list_sources () {
    return list_dir(directory());
}

# Its start time, which tells it from a later process with the same ID; '' if it has exited.
my sub identify ($pid) {
    my ($state, @fields) = split(' ', read_file("/proc/$pid/stat") =~ s/.*\) //sr);
    return $state && $state ne 'Z' ? $fields[18] : '';
}

# Not the disk's own file, which forget() removes. undef: with LOCK_NB, another task has the lock.
my sub lock_file ($path, $mode) {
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

# Locks the disk's claims until the result goes out of scope. undef: $is_optional, and another task has the lock.
sub acquire ($class, $source, $is_optional = 0) {
    mkdir($_, 0700) for $Xbd::Host::FILE_DIR, directory();
    my $self = { source => $source, path => untaint(directory() . "/$source"), lock_path => untaint(directory() . "/.$source") };
    $self->{lock} = lock_file($self->{lock_path}, LOCK_EX | ($is_optional ? LOCK_NB : 0)) // return undef;
    my $stored = do { local $@; eval { decode_json(read_file($self->{path})) } } // {};
    my $tasks = $stored->{tasks} // {};
    $self->{tasks} = { map { $_ => $tasks->{$_} } grep { identify($_) eq $tasks->{$_} } keys %$tasks };
    $self->{requests} = $stored->{requests};
    return bless($self, $class);
}

sub DESTROY ($self) {
    unlink($self->{lock_path});
    return;
}

# With several claims, nobody can tell whose task has used the device.
my sub save ($self) {
    my $tasks = $self->{tasks};
    $self->{requests} = keys %$tasks == 1 ? $self->{requests} // Xbd::Device::count_requests($self->{source}) : undef;
    open(my $file, '>', $self->{path}) or die "cannot create $self->{path}: $!\n";
    print $file encode_json({ tasks => $tasks, requests => $self->{requests} });
    close($file) or die "cannot write $self->{path}: $!\n";
    return;
}

sub list_tasks ($self) {
    return keys $self->{tasks}->%*;
}

sub drop_spent ($self) {
    my $requests = Xbd::Device::count_requests($self->{source});
    return if !defined $self->{requests} || ($requests // -1) == $self->{requests};
    $self->{tasks} = {};
    save($self);
    return;
}

# Again after the device was made, so that only later requests count.
sub take ($self) {
    $self->{tasks}{$$} = identify($$);
    $self->{requests} = undef;
    save($self);
    return;
}

sub give_up ($self) {
    save($self) if delete $self->{tasks}{$$};
    return;
}

# The disk has no device any more.
sub forget ($self) {
    $self->{tasks} = {};
    unlink($self->{path});
    return;
}

1;
