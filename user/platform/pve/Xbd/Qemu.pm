# SPDX-License-Identifier: BSD-2-Clause
# Grows the disk of a running VM. NBD tells the size only in its handshake, so QEMU must reconnect.
package Xbd::Qemu;

use v5.36;

use Xbd::Command qw(wait_until);

use constant RECONNECT_TIMEOUT => 10;

my sub monitor ($vmid, $command, %arguments) {
    require PVE::QemuServer::Monitor; # not at load time: it depends on the storage modules
    return PVE::QemuServer::Monitor::mon_cmd($vmid, $command, %arguments);
}

sub find_nodes ($vmid, $socket) {
    return map { $_->{'node-name'} } grep { $_->{drv} eq 'nbd' && $_->{file} =~ /\Q$socket\E(?:"|\z)/ }
        monitor($vmid, 'query-named-block-nodes')->@*;
}

# QEMU reconnects only for a request, and an idle guest sends none.
my sub try_size ($vmid, $node, $size) {
    monitor($vmid, 'human-monitor-command', 'command-line' => "qemu-io $node \"read -q 0 512\"");
    return eval { monitor($vmid, 'block_resize', 'node-name' => $node, size => int($size)); 1 };
}

# $disconnect closes the connections of the nodes.
sub reconnect ($vmid, $nodes, $size, $disconnect) {
    # Nodes of -drive have generated names and no reconnect-delay: the guest would get I/O errors.
    my $pauses = (grep { /\A#/ } @$nodes) && monitor($vmid, 'query-status')->{running};
    my $is_done = eval {
        monitor($vmid, 'stop', timeout => 60) if $pauses;
        $disconnect->();
        for my $node (@$nodes) {
            wait_until(RECONNECT_TIMEOUT, sub { try_size($vmid, $node, $size) })
                or die "the volume has grown, but VM $vmid has not reconnected: $@";
        }
        1;
    };
    my $error = $@;
    monitor($vmid, 'cont') if $pauses;
    die $error if !$is_done;
    return;
}

1;
