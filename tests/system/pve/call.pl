# SPDX-License-Identifier: BSD-2-Clause
# perl -T call.pl API-VERSION METHOD JSON-ARGUMENTS: prints the method's results, or its error, as JSON.
use v5.36;
use JSON qw(decode_json encode_json);
use PVE::Storage::Custom::XbdPlugin;

my ($version, $method, $arguments) = map { /(.*)/s } @ARGV;
%ENV = map { /(.*)/s } %ENV;
$Xbd::Host::FILE_DIR = "$ENV{PVE_DIR}/files";

sub PVE::Storage::APIVER () { return 0 + $version }

my @results = eval { PVE::Storage::Custom::XbdPlugin->$method(decode_json($arguments)->@*) };
print encode_json({ error => $@, results => \@results });
