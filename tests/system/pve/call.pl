# SPDX-License-Identifier: BSD-2-Clause
# perl -T call.pl API-VERSION [METHOD JSON-ARGUMENTS]: prints the method's results, or its error, as JSON.
# Without a method it is a task that makes many calls: each line of its input is a method and its arguments.
# An argument {"<": PATH} or {">": PATH} is passed as an open file.
use v5.36;
use JSON qw(decode_json encode_json);
use PVE::Storage::Custom::XbdPlugin;

my ($version, @call) = map { /(.*)/s } @ARGV;
%ENV = map { /(.*)/s } %ENV;
if (-e "$ENV{PVE_DIR}/net") { # a lab's host, without systemd
    no warnings 'once';
    $Xbd::Host::FILE_DIR = "$ENV{PVE_DIR}/files";
    $Xbd::Config::NODES_DIR = "$ENV{PVE_DIR}/nodes";
}

sub PVE::Storage::APIVER () { return 0 + $version }

sub open_if_file ($argument) {
    my ($mode) = grep { ref $argument eq 'HASH' && $argument->{$_} } qw(< >) or return $argument;
    open(my $fh, $mode, $argument->{$mode}) or die "$argument->{$mode}: $!\n";
    return $fh;
}

sub call ($method, $arguments) {
    my @arguments = map { open_if_file($_) } decode_json($arguments)->@*;
    my @results = eval { PVE::Storage::Custom::XbdPlugin->$method(@arguments) };
    say encode_json({ error => $@, results => \@results });
    return;
}

$| = 1;
call(@call) if @call;
while (!@call && defined(my $line = readline(STDIN))) {
    call($line =~ /\A(\w+) (.*)/);
}
