# SPDX-License-Identifier: BSD-2-Clause
# Copies between an export's socket and Proxmox's format "raw+size": the size in 8 bytes, little-endian, then the data.
package Xbd::Stream;

use v5.36;

use IO::Socket::UNIX;
use List::Util qw(max min);

use Xbd::Host;

use constant { CHUNK => 1 << 20, BLOCK => 4096, SECTOR => 512, DEPTH => 32, GIB => 1 << 30, SIZE_MAX => 1 << 47 };
use constant { NBD_FIXED_NO_ZEROES => 3, NBD_OPT_GO => 7, NBD_WRITE => 1, NBD_DISC => 2, NBD_FLUSH => 3 };
use constant { NBD_REQUEST => 0x25609513, NBD_REPLY => 0x67446698, NBD_REP_ACK => 1, NBD_REP_INFO => 3 };
use constant { TPM_MAGIC => 'nilmptws', TPM_SIZE => 4 << 20 };

# Returns fewer bytes only at the end.
my sub read_bytes ($fh, $length, $what) {
    my $data = '';
    while (length $data < $length) {
        my $count = sysread($fh, $data, $length - length $data, length $data);
        next if !defined $count && $!{EINTR};
        die "cannot read from $what: $!\n" if !defined $count;
        last if !$count;
    }
    return $data;
}

my sub write_bytes ($fh, $data, $what) {
    for (my $done = 0; $done < length $data;) {
        my $count = syswrite($fh, $data, length($data) - $done, $done);
        die "cannot write to $what: $!\n" if !defined $count && !$!{EINTR};
        $done += $count // 0;
    }
    return;
}

# The format has no checksum and no end mark, so only its length shows that the sender has died.
# $input has fh, name, size and optionally head, which is read already, and may_lack, in bytes.
my sub read_chunks ($input, $take) {
    my ($fh, $name, $size) = $input->@{qw(fh name size)};
    for (my $offset = 0; $offset < $size; $offset += CHUNK) {
        my $wanted = min(CHUNK, $size - $offset);
        my $data = delete $input->{head} // '';
        $data .= read_bytes($fh, $wanted - length $data, $name);
        if (length $data < $wanted) {
            my $end = $offset + length $data;
            die "$name ends after $end of $size bytes\n" if $size - $end > ($input->{may_lack} // 0);
            warn "$name ends after $end of $size bytes, as that of a file with a partial last sector: adding zeroes\n";
        }
        $take->($offset, $data);
    }
    die "$name has more than the $size bytes that it announced\n" if length read_bytes($fh, 1, $name);
    return;
}

my sub receive ($nbd, $length) {
    my $data = read_bytes($nbd->{socket}, $length, "the disk's export");
    die "the disk's export has closed the connection: see \"xbd status\"\n" if length $data < $length;
    return $data;
}

my sub transmit ($nbd, $data) {
    return write_bytes($nbd->{socket}, $data, "the disk's export");
}

my sub connect_nbd ($source) {
    my ($path, $name) = Xbd::Host::address($source);
    my $socket = IO::Socket::UNIX->new(Peer => $path) or die "cannot connect to $path: $!\n";
    my $nbd = { socket => $socket, sent => 0, completed => 0 };
    die "$path is no NBD server\n" if receive($nbd, 18) !~ /\ANBDMAGICIHAVEOPT/;
    transmit($nbd, pack('N a8 N N/a*', NBD_FIXED_NO_ZEROES, 'IHAVEOPT', NBD_OPT_GO, pack('N/a* n', $name, 0)));
    while (1) {
        my ($type, $length) = unpack('x12 N N', receive($nbd, 20));
        my $data = receive($nbd, $length);
        return $nbd if $type == NBD_REP_ACK;
        die "cannot open $source: $data\n" if $type != NBD_REP_INFO;
        $nbd->{size} = unpack('x2 Q>', $data) if !unpack('n', $data);
    }
}

my sub submit ($nbd, $type, $offset = 0, $data = '') {
    return transmit($nbd, pack('N n n Q> Q> N/a*', NBD_REQUEST, 0, $type, $nbd->{sent}++, $offset, $data));
}

my sub await_replies ($nbd, $may_remain) {
    for (; $nbd->{sent} - $nbd->{completed} > $may_remain; $nbd->{completed}++) {
        my ($magic, $error) = unpack('N N', receive($nbd, 16));
        die "the disk's export has sent an invalid reply\n" if $magic != NBD_REPLY;
        local $! = $error;
        die "cannot write to the disk: $!; see \"xbd status\"\n" if $error;
    }
    return;
}

# Returns [offset, length] of each run of blocks that are not all zeroes.
my sub find_runs ($data) {
    state $zeroes = "\0" x BLOCK;
    my @runs;
    for (my $at = 0; $at < length $data; $at += BLOCK) {
        next if substr($data, $at, BLOCK) eq $zeroes;
        push @runs, [$at, 0] if !@runs || $runs[-1][0] + $runs[-1][1] < $at;
        $runs[-1][1] += BLOCK;
    }
    return @runs;
}

# A file of another format may seem to announce petabytes, whose shards would fill the tables of all stores.
sub open_input ($fh) {
    my $size = unpack('Q<', read_bytes($fh, 8, 'the stream')) // die "the stream ends before the size of the disk\n";
    die "the stream announces $size bytes: it is not raw+size, or above 128 TiB; make it with \"pvesm export\"\n"
        if !$size || $size > SIZE_MAX;
    my $head = read_bytes($fh, min($size, length(TPM_MAGIC)), 'the stream');
    # A directory storage rounds up the size, but not the data. A disk of whole blocks is rather truncated.
    my $may_be_rounded = $size % SECTOR == 0 && ($size % BLOCK || $head eq TPM_MAGIC);
    return { fh => $fh, name => 'the stream', size => $size, head => $head, may_lack => $may_be_rounded ? SECTOR - 1 : 0 };
}

# swtpm keeps a file as short as its state, but cannot grow a device. That gets the size that Proxmox allocates.
sub choose_disk_size ($input) {
    return max($input->{size}, $input->{head} eq TPM_MAGIC ? TPM_SIZE : 0);
}

# The volume must be empty. nbdcopy would store a pipe's zeroes, and accept a truncated stream.
sub copy_in ($input, $volume) {
    my $nbd = connect_nbd($volume);
    read_chunks($input, sub ($offset, $data) {
        $data .= "\0" x (-length($data) % SECTOR);
        for my $run (find_runs($data)) {
            await_replies($nbd, DEPTH - 1);
            submit($nbd, NBD_WRITE, $offset + $run->[0], substr($data, $run->[0], $run->[1]));
        }
    });
    await_replies($nbd, 0);
    submit($nbd, NBD_FLUSH);
    await_replies($nbd, 0);
    submit($nbd, NBD_DISC);
    return;
}

# The size is the export's, because a snapshot may be smaller than its volume. nbdcopy does not read holes.
sub copy_out ($source, $fh) {
    my $nbd = connect_nbd($source);
    my $size = $nbd->{size};
    my $progress_step = GIB * max(1, int($size / GIB / 50));
    my $pid = open(my $disk, '-|', 'nbdcopy', '--request-size=' . 4 * CHUNK, Xbd::Host::uri($source), '-')
        or die "cannot run nbdcopy: $!\n";
    my $is_done = eval {
        write_bytes($fh, pack('Q<', $size), 'the stream');
        read_chunks({ fh => $disk, name => "the disk's data", size => $size }, sub ($offset, $data) {
            write_bytes($fh, $data, 'the stream');
            printf STDERR "exported %d of %.1f GiB\n", $offset / GIB, $size / GIB
                if $offset && $offset % $progress_step == 0;
        });
        1;
    };
    my $error = $@;
    kill('KILL', $pid) if !$is_done; # it may be waiting for the nodes
    close($disk) or $error ||= "nbdcopy has failed\n";
    die $error if $error;
    submit($nbd, NBD_DISC);
    return;
}

1;
