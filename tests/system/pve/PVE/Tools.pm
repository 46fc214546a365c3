# SPDX-License-Identifier: BSD-2-Clause
# Stands in for Proxmox's way to run a program.
package PVE::Tools;
use v5.36;
use IPC::Open3 qw(open3);

sub run_command ($words, %options) {
    open(my $errors, '+>', undef) or die "$!\n";
    my $pid = open3(my $input, my $output, '>&' . fileno($errors), @$words);
    local $SIG{ALRM} = sub { kill('KILL', $pid); die "got timeout\n" };
    alarm($options{timeout});
    $options{outfunc}->(s/\n//r) for <$output>;
    waitpid($pid, 0);
    alarm(0);
    my $status = $?;
    seek($errors, 0, 0);
    $options{errfunc}->(s/\n//r) for <$errors>;
    die "command '@$words' failed: exit code " . ($status >> 8) . "\n" if $status;
    return 0;
}

1;
