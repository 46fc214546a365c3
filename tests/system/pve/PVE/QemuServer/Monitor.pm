# SPDX-License-Identifier: BSD-2-Clause
# Stands in for Proxmox's QMP client.
package PVE::QemuServer::Monitor;
use v5.36;
use IO::Socket::UNIX;
use JSON qw(decode_json encode_json);

my sub execute ($socket, $command, $arguments) {
    say $socket encode_json({ execute => $command, arguments => $arguments });
    while (my $line = <$socket>) {
        my $reply = decode_json($line);
        die "$command: $reply->{error}{desc}\n" if $reply->{error};
        return $reply->{return} if exists $reply->{return};
    }
    die "$command: QEMU has exited\n";
}

sub mon_cmd ($vmid, $command, %arguments) {
    my $socket = IO::Socket::UNIX->new(Peer => "$ENV{PVE_DIR}/$vmid.qmp") or die "VM $vmid: $!\n";
    delete $arguments{timeout};
    execute($socket, 'qmp_capabilities', {});
    return execute($socket, $command, \%arguments);
}

1;
