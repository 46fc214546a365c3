# SPDX-License-Identifier: BSD-2-Clause
# The storage type "xbd" of Proxmox VE 8 and 9; see xbd-pve(7). Proxmox passes more arguments with
# each version of its API, so the methods end in "@".
package PVE::Storage::Custom::XbdPlugin;

use v5.36;

use parent 'PVE::Storage::Plugin';

use List::Util qw(first min sum0);
use POSIX qw(ceil);
use PVE::Cluster;

use Xbd::Activation;
use Xbd::Command qw(query xbd xbd_unlocked xbd_unused);
use Xbd::Config;
use Xbd::Device;
use Xbd::Host;
use Xbd::Names;
use Xbd::Qemu;
use Xbd::Stream;
use Xbd::Transfer;

use constant { API_MAX => 15, BLOCK_SIZE => 4096, SECTOR_SIZE => 512, REPLICAS => 3, LOCK_TIMEOUT => 60 };
use constant STREAM_FORMAT => 'raw+size';

# In seconds: as long as QEMU allows, so that a guest waits for an export as it does for a quorum.
use constant RECONNECT_DELAY => 2**32 - 1;

push @PVE::Storage::Plugin::SHARED_STORAGE, 'xbd';

# Proxmox refuses a newer version than its own, and warns about an older one.
sub api (@) {
    return min(PVE::Storage::APIVER(), API_MAX);
}

sub type (@) {
    return 'xbd';
}

sub plugindata (@) {
    return {
        content => [{ images => 1, rootdir => 1 }, { images => 1, rootdir => 1 }],
        format => [{ raw => 1 }, 'raw'],
        'sensitive-properties' => {},
    };
}

sub properties (@) {
    my $name = '[A-Za-z0-9][A-Za-z0-9._-]*';
    return {
        'xbd-prefix' => {
            description => 'Start of the names of the xbd volumes. Default: the storage ID.',
            type => 'string',
        },
        'xbd-replicas' => {
            description => 'Number of replicas of new disks.',
            type => 'integer',
            minimum => 1,
            maximum => 5,
            default => REPLICAS,
        },
        'xbd-nodes' => {
            description => 'The xbd nodes for new disks, separated by commas. Default: all.',
            type => 'string',
            pattern => "$name(,$name)*",
        },
        'xbd-class' => {
            description => 'The class of xbd disks for new disks, such as ssd or hdd, or none.',
            type => 'string',
            pattern => $name,
        },
        'xbd-witness' => {
            description => 'The witness of new disks with two replicas, or none. Default: that of a managed cluster.',
            type => 'string',
            pattern => $name,
        },
    };
}

sub options (@) {
    my @optional = qw(xbd-replicas xbd-nodes xbd-class xbd-witness content nodes disable shared bwlimit);
    return { 'xbd-prefix' => { optional => 1, fixed => 1 }, map { $_ => { optional => 1 } } @optional };
}

my sub pass_options ($scfg, @names) {
    return map { ("--$_", $scfg->{"xbd-$_"}) } grep { defined $scfg->{"xbd-$_"} } @names;
}

my sub round_up ($bytes, $is_exact) {
    my $unit = $is_exact ? SECTOR_SIZE : BLOCK_SIZE;
    return sprintf('%.0f', ceil($bytes / $unit) * $unit);
}

# xbd's commands can run at the same time. Under one lock per storage, parallel clones time out.
sub cluster_lock_storage ($class, $storeid, $shared, $timeout, $func, @arguments) {
    return $func->(@arguments);
}

# Only the choice of a disk's name needs a lock, and that name contains the guest's ID.
my sub lock_guest ($class, $storeid, $vmid, $func) {
    return $class->SUPER::cluster_lock_storage("$storeid-guest-$vmid", 1, LOCK_TIMEOUT, $func);
}

sub parse_volname ($class, $volname, @) {
    my ($vmid, $is_base) = Xbd::Names::parse($volname)
        or die "'$volname' is not the name of a disk: use vm-ID-NAME\n";
    return ('images', $volname, $vmid, undef, undef, $is_base, 'raw');
}

my sub check_writable ($class, $volname) {
    die "'$volname' belongs to a template and cannot be changed\n" if ($class->parse_volname($volname))[5];
    return;
}

my sub list_names ($storeid, $scfg) {
    my $prefix = Xbd::Names::prefix($storeid, $scfg);
    return map { $_->{name} =~ /\A\Q$prefix\E(.+)\z/ } query('volume', 'list', '--brief')->{volumes}->@*;
}

# The inherited method lists all disks with their sizes, which slows parallel clones.
sub find_free_diskname ($class, $storeid, $scfg, $vmid, @) {
    my %taken = map { /\A(?:vm|base)-\Q$vmid\E-disk-([0-9]+)(?:\.|\z)/ ? ($1 => 1) : () } list_names($storeid, $scfg);
    my $number = 0;
    $number++ while $taken{$number};
    return "vm-$vmid-disk-$number";
}

my sub choose_name ($class, $storeid, $scfg, $vmid, $name, $is_exact) {
    $name = $class->find_free_diskname($storeid, $scfg, $vmid, 'raw') if !length $name;
    die "illegal name '$name': it must start with 'vm-$vmid-'\n" if $name !~ /\Avm-\Q$vmid\E-./s;
    return Xbd::Names::disk($name, $is_exact);
}

# By process: the disks of a VM that it is starting.
my %is_starting;

my sub is_vm ($vmid) {
    my $guest = PVE::Cluster::get_vmlist()->{ids}{$vmid};
    return $guest && $guest->{type} eq 'qemu';
}

# Others are only read, or only once.
my sub gains_from_device ($source) {
    return $source =~ /\.vm-[0-9]+-disk-[^@]+\z/;
}

# A device adds the host's page cache, whose writes a migration would leave behind with the cache mode "unsafe".
my sub may_have_device ($class, $storeid, $volname) {
    return Xbd::Config::bypasses_page_cache(($class->parse_volname($volname))[2], "$storeid:$volname");
}

sub path ($class, $scfg, $volname, $storeid, $snap = undef, @) {
    my ($vtype, undef, $vmid) = $class->parse_volname($volname);
    my $source = Xbd::Names::source($storeid, $scfg, $volname, $snap);
    Xbd::Host::try_to_offer($source);
    my $path = $is_starting{$$}{$source} && Xbd::Activation::map_for_guest($source) || Xbd::Host::uri($source);
    return wantarray ? ($path, $vmid, $vtype) : $path;
}

# OVMF writes a sector for each byte of its variables, so Proxmox opens them with a page cache, which NBD lacks.
sub qemu_blockdev_options ($class, $scfg, $storeid, $volname, $machine = undef, $options = undef, @) {
    my $source = Xbd::Names::source($storeid, $scfg, $volname, $options->{'snapshot-name'});
    Xbd::Host::try_to_offer($source);
    if (gains_from_device($source) && ($options->{hints}{'efi-disk'} || may_have_device($class, $storeid, $volname))) {
        my $device = Xbd::Activation::map_for_guest($source);
        $device //= Xbd::Activation::map_loop_device($source) if $options->{hints}{'efi-disk'};
        return { driver => 'host_device', filename => $device } if $device;
    }
    my ($socket, $name) = Xbd::Host::address($source);
    return {
        driver => 'nbd',
        server => { type => 'unix', path => $socket },
        length $name ? (export => $name) : (),
        'reconnect-delay' => int(RECONNECT_DELAY),
    };
}

sub list_images ($class, $storeid, $scfg, $vmid = undef, $vollist = undef, $cache = undef, @) {
    my $prefix = Xbd::Names::prefix($storeid, $scfg);
    my %wanted = map { $_ => 1 } @{ $vollist // [] };
    my @images;
    for my $volume (@{ $cache->{xbd_volumes} //= query('volume', 'list')->{volumes} }) {
        my ($name) = $volume->{name} =~ /\A\Q$prefix\E(.+)\z/ or next;
        my ($owner) = Xbd::Names::parse($name) or next;
        next if $name ne Xbd::Names::disk($name);
        next if $vollist ? !$wanted{"$storeid:$name"} : defined $vmid && $owner ne $vmid;
        push @images, {
            volid => "$storeid:$name",
            vmid => int($owner),
            format => 'raw',
            size => $volume->{size},
            ctime => $volume->{created},
            defined $volume->{used} ? (used => $volume->{used}) : (),
        };
    }
    return \@images;
}

# pvestatd calls this on each host every 10 seconds.
sub status ($class, $storeid, $scfg, @) {
    Xbd::Activation::deactivate_abandoned();
    my %chosen = map { $_ => 1 } split(/,/, $scfg->{'xbd-nodes'} // '');
    my @class = pass_options($scfg, 'class');
    my $df = query('df', @class);
    my @known = grep { !%chosen || $chosen{ $_->{name} } } $df->{nodes}->@*;
    @known = grep { lc $_->{class} eq lc $class[1] } @known if @class && $class[1] ne 'none';
    my @nodes = grep { defined $_->{free} } @known;
    die "no xbd node of storage '$storeid' responds: see \"xbd status\"\n" if !@nodes;
    # The option may name a node that was removed, which xbd would refuse.
    my %exists = map { $_->{name} => 1 } @known;
    $df = query('df', @class, '--nodes', join(',', grep { $exists{$_} } keys %chosen)) if %chosen;
    my $wanted = $scfg->{'xbd-replicas'} // REPLICAS;
    my $free = $df->{usable}[$wanted - 1]{free};
    my $used = int(sum0(map { $_->{used} } @nodes) / min($wanted, scalar @nodes));
    return ($used + $free, $free, $used, 1);
}

# Storages with the same identity have the same disks.
sub get_identity ($class, $scfg, $storeid, @) {
    my $cluster = query('df')->{cluster} // die "cannot read the UUID of the xbd cluster: see \"xbd status\"\n";
    return "$cluster/" . Xbd::Names::prefix($storeid, $scfg) =~ s/\.\z//r;
}

sub volume_size_info ($class, $scfg, $storeid, $volname, @) {
    my $info = query('volume', 'info', Xbd::Names::volume($storeid, $scfg, $volname));
    my ($size) = $info->{size} =~ /\A([0-9]+)\z/;
    return wantarray ? (int($size), 'raw', $info->{used} // 0, undef, $info->{created}) : int($size);
}

# QEMU mirrors only to a disk of the same size. Proxmox finds its other images by the name that it chose.
my sub needs_exact_size ($name, $bytes) {
    return round_up($bytes, 1) % BLOCK_SIZE && (!length $name || scalar($name =~ /-disk-[0-9]+(?:\.|\z)/));
}

my sub create_volume ($scfg, $volume, $size) {
    my $replicas = $scfg->{'xbd-replicas'} // REPLICAS;
    return xbd('volume', 'create', $volume, '--thin', '--size', "${size}B", '--replicas', $replicas,
        pass_options($scfg, 'nodes', 'class', $replicas == 2 ? 'witness' : ()));
}

# Two Proxmox VE clusters with one prefix would use and delete each other's disks. A storage has no disks at first, so
# an empty volume reserves the name. A prefix that the user has chosen may be in use: that adopts its disks.
sub on_add_hook ($class, $storeid, $scfg, @) {
    my $marker = Xbd::Names::marker($storeid, $scfg);
    my $prefix = Xbd::Names::prefix($storeid, $scfg);
    my @taken = map { "$prefix$_" } list_names($storeid, $scfg);
    die "the xbd cluster already has $taken[0], perhaps of another Proxmox VE cluster: choose another --xbd-prefix, "
        . "or adopt those disks with --xbd-prefix $storeid\n" if @taken && !defined $scfg->{'xbd-prefix'};
    create_volume($scfg, $marker, BLOCK_SIZE) if !grep { $_ eq $marker } @taken;
    return;
}

sub on_delete_hook ($class, $storeid, $scfg, @) {
    my $marker = Xbd::Names::marker($storeid, $scfg);
    warn "the volume $marker is left: $@"
        if !eval { xbd('volume', 'delete', $marker) } && $Xbd::Command::error_code ne 'NOT_FOUND';
    return;
}

sub alloc_image ($class, $storeid, $scfg, $vmid, $format, $name, $kib, @) {
    die "xbd stores only the format raw, not $format\n" if $format ne 'raw';
    my $is_exact = needs_exact_size($name, $kib * 1024);
    return lock_guest($class, $storeid, $vmid, sub {
        my $disk = choose_name($class, $storeid, $scfg, $vmid, $name, $is_exact);
        create_volume($scfg, Xbd::Names::volume($storeid, $scfg, $disk), round_up($kib * 1024, $is_exact));
        return $disk;
    });
}

# The name does not mention the template, because xbd keeps what a clone needs if that is deleted.
sub clone_image ($class, $scfg, $storeid, $volname, $vmid, $snap = undef, @) {
    die "'$volname' is no template: clone one of its snapshots\n"
        if !length $snap && !($class->parse_volname($volname))[5];
    return lock_guest($class, $storeid, $vmid, sub {
        my $disk = choose_name($class, $storeid, $scfg, $vmid, undef, Xbd::Names::is_exact($volname));
        xbd('volume', 'clone', Xbd::Names::source($storeid, $scfg, $volname, $snap),
            Xbd::Names::volume($storeid, $scfg, $disk), pass_options($scfg, 'nodes', 'class'));
        return $disk;
    });
}

sub free_image ($class, $storeid, $scfg, $volname, @) {
    my $volume = Xbd::Names::volume($storeid, $scfg, $volname);
    lock_guest($class, $storeid, ($class->parse_volname($volname))[2], sub {
        Xbd::Activation::close_disk_and_snapshots($volume);
        xbd_unused('volume', 'delete', $volume, '--with-snapshots');
    });
    return undef;
}

sub create_base ($class, $storeid, $scfg, $volname, @) {
    check_writable($class, $volname);
    my $volume = Xbd::Names::volume($storeid, $scfg, $volname);
    my $base = Xbd::Names::disk(Xbd::Names::disk($volname) =~ s/\Avm-/base-/r);
    my $snap = Xbd::Names::TEMPLATE_SNAPSHOT();
    return lock_guest($class, $storeid, ($class->parse_volname($volname))[2], sub {
        Xbd::Activation::close_disk_and_snapshots($volume);
        # An interrupted call has left this snapshot, and the guest may have run since.
        xbd('snapshot', 'delete', "$volume\@$snap")
            if grep { $_->{name} eq $snap } xbd('snapshot', 'list', $volume)->{snapshots}->@*;
        xbd('snapshot', 'create', "$volume\@$snap");
        xbd_unused('volume', 'rename', $volume, Xbd::Names::volume($storeid, $scfg, $base));
        return $base;
    });
}

sub rename_volume ($class, $scfg, $storeid, $volname, $vmid, $name = undef, @) {
    check_writable($class, $volname);
    my $volume = Xbd::Names::volume($storeid, $scfg, $volname);
    $vmid = ($class->parse_volname($name))[2] if length $name;
    return lock_guest($class, $storeid, $vmid, sub {
        my $disk = choose_name($class, $storeid, $scfg, $vmid, $name, Xbd::Names::is_exact($volname));
        Xbd::Activation::close_disk_and_snapshots($volume);
        xbd_unused('volume', 'rename', $volume, Xbd::Names::volume($storeid, $scfg, $disk));
        return "$storeid:$disk";
    });
}

sub volume_resize ($class, $scfg, $storeid, $volname, $bytes, $running = 0, $snap = undef, @) {
    die "a snapshot cannot be resized\n" if length $snap;
    check_writable($class, $volname);
    my $volume = Xbd::Names::volume($storeid, $scfg, $volname);
    my $vmid = ($class->parse_volname($volname))[2];
    my $wanted = round_up($bytes, Xbd::Names::is_exact($volname));
    my ($socket) = Xbd::Host::address($volume);
    Xbd::Activation::deactivate($volume) if !$running && is_vm($vmid);
    my $device = Xbd::Device::find($volume);
    my @nodes = $running ? eval { Xbd::Qemu::find_nodes($vmid, $socket) } : ();
    die $@ if $running && $@ && !$device; # the disk may be named for another VM than the one that has its device
    die "VM $vmid does not use $socket: stop the VM that does, and resize the disk again\n"
        if $running && !@nodes && !$device;
    Xbd::Device::check_can_grow($device) if $device;
    my @resize = ('volume', 'resize', $volume, '--thin', '--size', $wanted);
    my ($size) = xbd(@resize)->{size} =~ /\A([0-9]+)\z/;
    Xbd::Device::grow($volume, $size);
    return 1 if !@nodes;
    xbd('volume', 'handover', $volume); # only the owner's clients can be reconnected
    Xbd::Qemu::reconnect($vmid, \@nodes, $size, sub { xbd(@resize, '--reconnect') });
    return 1;
}

sub volume_snapshot ($class, $scfg, $storeid, $volname, $snap, @) {
    Xbd::Device::flush(Xbd::Names::volume($storeid, $scfg, $volname)) if is_vm(($class->parse_volname($volname))[2]);
    xbd_unlocked('snapshot', 'create', Xbd::Names::snapshot($storeid, $scfg, $volname, $snap));
    return undef;
}

sub volume_snapshot_rollback ($class, $scfg, $storeid, $volname, $snap, @) {
    check_writable($class, $volname);
    Xbd::Activation::close_disk(Xbd::Names::volume($storeid, $scfg, $volname));
    # Proxmox VE has asked for a confirmation, and would neither show nor delete a further snapshot.
    xbd_unused('snapshot', 'rollback', Xbd::Names::snapshot($storeid, $scfg, $volname, $snap), '--no-undo');
    return undef;
}

sub volume_snapshot_delete ($class, $scfg, $storeid, $volname, $snap, @) {
    my $snapshot = Xbd::Names::snapshot($storeid, $scfg, $volname, $snap);
    Xbd::Activation::close_disk($snapshot);
    xbd('snapshot', 'delete', $snapshot);
    return undef;
}

sub volume_snapshot_needs_fsfreeze (@) {
    return 1;
}

sub rename_snapshot (@) {
    die "xbd cannot rename snapshots\n";
}

sub volume_has_feature ($class, $scfg, $feature, $storeid, $volname, $snap = undef, @) {
    state %features = (
        snapshot => { current => 1, snap => 1 },
        clone => { base => 1, snap => 1 },
        copy => { base => 1, current => 1, snap => 1 },
        sparseinit => { base => 1, current => 1 },
        template => { current => 1 },
        rename => { current => 1 },
    );
    my $state = length $snap ? 'snap' : ($class->parse_volname($volname))[5] ? 'base' : 'current';
    return ($features{$feature} // {})->{$state};
}

sub volume_import_formats ($class, $scfg, $storeid, $volname, $snap = undef, $base = undef, $with_snapshots = 0, @) {
    my ($vmid) = Xbd::Names::parse($volname);
    return !defined $vmid || defined $base || $with_snapshots ? () : STREAM_FORMAT;
}

sub volume_export_formats ($class, @arguments) {
    return $class->volume_import_formats(@arguments);
}

my sub check_stream ($format, $base, $with_snapshots) {
    die "xbd transfers only the format ${\STREAM_FORMAT}, not $format\n" if $format ne STREAM_FORMAT;
    die "the format $format holds neither snapshots nor increments: use \"xbd send\" for those\n"
        if defined $base || $with_snapshots;
    return;
}

sub volume_export ($class, $scfg, $storeid, $fh, $volname, $format, $snap = undef, $base = undef,
    $with_snapshots = 0, @) {
    check_stream($format, $base, $with_snapshots);
    $class->parse_volname($volname);
    Xbd::Transfer::export_disk($fh, Xbd::Names::source($storeid, $scfg, $volname, $snap));
    return;
}

my sub choose_import_name ($class, $storeid, $scfg, $name, $is_exact, $allow_rename) {
    my ($vmid, $is_base) = Xbd::Names::parse($name);
    my %is_variant = map { $_ => 1 } Xbd::Names::variants($name);
    if (my $taken = first { $is_variant{$_} } list_names($storeid, $scfg)) {
        die "disk '$storeid:$taken' already exists: choose another name, or use --allow-rename\n" if !$allow_rename;
        $name = $class->find_free_diskname($storeid, $scfg, $vmid, 'raw');
        $name =~ s/\Avm-/base-/ if $is_base;
    }
    return Xbd::Names::disk($name, $is_exact);
}

# $snap only says which state of the source the stream has.
sub volume_import ($class, $scfg, $storeid, $fh, $volname, $format, $snap = undef, $base = undef,
    $with_snapshots = 0, $allow_rename = 0, @) {
    check_stream($format, $base, $with_snapshots);
    my ($vmid, $is_base) = ($class->parse_volname($volname))[2, 5];
    choose_import_name($class, $storeid, $scfg, $volname, 0, $allow_rename); # to fail before the copy
    my $input = Xbd::Stream::open_input($fh);
    my $size = Xbd::Stream::choose_disk_size($input);
    my $is_exact = needs_exact_size($volname, $size);
    my $create = sub ($volume) { create_volume($scfg, $volume, round_up($size, $is_exact)) };
    my $publish = sub ($volume) {
        xbd('snapshot', 'create', "$volume\@" . Xbd::Names::TEMPLATE_SNAPSHOT()) if $is_base;
        return lock_guest($class, $storeid, $vmid, sub {
            my $disk = choose_import_name($class, $storeid, $scfg, $volname, $is_exact, $allow_rename);
            xbd_unused('volume', 'rename', $volume, Xbd::Names::volume($storeid, $scfg, $disk));
            return "$storeid:$disk";
        });
    };
    return Xbd::Transfer::import_disk($input, Xbd::Names::prefix($storeid, $scfg), $vmid, $create, $publish);
}

sub activate_storage (@) {
    return 1;
}

sub deactivate_storage (@) {
    return 1;
}

# Only the start of a guest passes hints. A machine version before 10.0 then asks for the path.
sub activate_volume ($class, $storeid, $scfg, $volname, $snap = undef, $cache = undef, $hints = undef, @) {
    my $source = Xbd::Names::source($storeid, $scfg, $volname, $snap);
    Xbd::Activation::activate($source);
    $is_starting{$$}{$source} = may_have_device($class, $storeid, $volname) if $hints && gains_from_device($source);
    return 1;
}

sub deactivate_volume ($class, $storeid, $scfg, $volname, $snap = undef, @) {
    my $source = Xbd::Names::source($storeid, $scfg, $volname, $snap);
    delete $is_starting{$$}{$source};
    Xbd::Activation::deactivate($source);
    return 1;
}

# Of a VM's disks, Proxmox maps only the TPM state.
sub map_volume ($class, $storeid, $scfg, $volname, $snap = undef, @) {
    my $source = Xbd::Names::source($storeid, $scfg, $volname, $snap);
    return Xbd::Activation::map_loop_device($source) if is_vm(($class->parse_volname($volname))[2]);
    return Xbd::Activation::map_for_container($source);
}

sub unmap_volume ($class, $storeid, $scfg, $volname, $snap = undef, @) {
    Xbd::Activation::deactivate(Xbd::Names::source($storeid, $scfg, $volname, $snap));
    return 1;
}

1;
