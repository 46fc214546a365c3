# SPDX-License-Identifier: BSD-2-Clause
# Runs programs: without a shell, and without output in Proxmox's task log.
package Xbd::Command;

use v5.36;

use Exporter qw(import);
use JSON qw(decode_json);
use PVE::Tools;
use Time::HiRes qw(clock_gettime sleep CLOCK_MONOTONIC);

our @EXPORT_OK = qw(list_dir program query read_file systemctl untaint wait_until xbd xbd_unlocked xbd_unused);

# In seconds. Proxmox aborts a change after 60, and polls the status every 10.
use constant { CHANGE_TIMEOUT => 45, QUERY_TIMEOUT => 8, COPY_TIMEOUT => 3600 };

# Of the last program: a code of xbd(1), or '' if it succeeded.
our $error_code = '';

# Proxmox's daemons run in taint mode.
sub untaint ($text) {
    return ($text =~ /\A(.*)\z/s)[0];
}

sub list_dir ($path) {
    opendir(my $dir, $path) or return;
    return map { untaint($_) } grep { !/\A\./ } readdir($dir);
}

# '' if it cannot be read.
sub read_file ($path) {
    open(my $file, '<', $path) or return '';
    local $/;
    return untaint(readline($file) // '');
}

my sub run ($timeout, @words) {
    my ($output, @errors) = ('');
    my $deadline = clock_gettime(CLOCK_MONOTONIC) + $timeout;
    $error_code = '';
    return $output if eval {
        PVE::Tools::run_command(
            [map { untaint($_) } @words],
            timeout => $timeout,
            outfunc => sub ($line) { $output .= "$line\n" },
            errfunc => sub ($line) { push @errors, $line },
        );
        1;
    };
    my $is_late = clock_gettime(CLOCK_MONOTONIC) >= $deadline;
    push @errors, $@ =~ s/\n\z//r if !@errors || $is_late;
    my $code = eval { decode_json($errors[-1])->{error}{code} };
    pop @errors if $code;
    $error_code = $is_late ? 'TIMEOUT' : $code // 'FAILED';
    die join('; ', @errors) . "\n";
}

sub xbd (@words) {
    return decode_json(run(CHANGE_TIMEOUT, 'xbd', '--json', @words));
}

# For a change of a disk whose guest Proxmox knows to be stopped, although its last host may have died without closing it.
# xbd reports the missing close last, so --force then overrides no other refusal.
sub xbd_unused (@words) {
    my $result = eval { xbd(@words) };
    return $result if $result;
    die $@ if $error_code ne 'OWNER_SILENT';
    return xbd(@words, '--force');
}

# For a change that may wait for a copy, and that Proxmox runs without the storage's lock.
sub xbd_unlocked (@words) {
    return decode_json(run(COPY_TIMEOUT, 'xbd', '--json', @words));
}

sub query (@words) {
    return decode_json(run(QUERY_TIMEOUT, 'xbd', '--json', @words));
}

sub systemctl (@words) {
    run(CHANGE_TIMEOUT, 'systemctl', '--quiet', @words);
    return;
}

# Returns the words of its output.
sub program (@words) {
    return map { untaint($_) } split(' ', run(CHANGE_TIMEOUT, @words));
}

sub wait_until ($seconds, $holds) {
    my $end = clock_gettime(CLOCK_MONOTONIC) + $seconds;
    until ($holds->()) {
        return 0 if clock_gettime(CLOCK_MONOTONIC) > $end;
        sleep(0.05);
    }
    return 1;
}

1;
