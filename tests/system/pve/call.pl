# SPDX-License-Identifier: BSD-2-Clause
# perl -T call.pl API-VERSION METHOD JSON-ARGUMENTS: prints the method's results, or its error, as JSON.
# An argument {"<": PATH} or {">": PATH} is passed as an open file.
use v5.36;
use JSON qw(decode_json encode_json);
use PVE::Storage::Custom::XbdPlugin;

my ($version, $method, $arguments) = map { /(.*)/s } @ARGV;
%ENV = map { /(.*)/s } %ENV;
$Xbd::Host::FILE_DIR = "$ENV{PVE_DIR}/files";

sub PVE::Storage::APIVER () { return 0 + $version }

sub open_if_file ($argument) {
    my ($mode) = grep { ref $argument eq 'HASH' && $argument->{$_} } qw(< >) or return $argument;
    open(my $fh, $mode, $argument->{$mode}) or die "$argument->{$mode}: $!\n";
    return $fh;
}

my @arguments = map { open_if_file($_) } decode_json($arguments)->@*;
my @results = eval { PVE::Storage::Custom::XbdPlugin->$method(@arguments) };
print encode_json({ error => $@, results => \@results });
