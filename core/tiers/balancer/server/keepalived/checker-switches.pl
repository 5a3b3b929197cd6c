#!/usr/bin/perl
# The part of checker.pl that spreads the switches of `ha-cluster maintenance`, so that a load balancer catches up after
# it was unreachable or replaced. It only notices differences, and leaves the work to maintenance.pl, which may block.
use strict;
use warnings;

my $HERE = $0 =~ s{/[^/]*$}{}r;
my $RECORDS_PREFIX = "ha-cluster-maintenance/1\n"; # a protocol token
my $WNOHANG = 1;

my ($records, $config_version, $turn, $child) = ("", "", 0);

sub merge_switches {
    return 0 if $child && waitpid($child, $WNOHANG) == 0;
    $child = fork() // return 0;
    return 1 if $child;
    exec("$HERE/maintenance.pl", "merge", @_) or die "cannot run maintenance.pl: $!\n";
}

# Reads the records. Returns the payload of a ping with some of them, or nothing if no service was ever switched.
sub read_switches {
    undef $child if $child && waitpid($child, $WNOHANG) != 0;
    $records = read_file("/var/lib/ha-cluster/service-maintenance") or return;
    # A removed service loses its record.
    my $version = join(" ", (stat "/etc/haproxy/haproxy.cfg")[1, 9]);
    $config_version = $version if $version ne $config_version && merge_switches();
    my @parts = $records =~ /(.{1,1000}\n)/gs or return;
    return $RECORDS_PREFIX . $parts[ $turn++ % @parts ];
}

sub accept_switches {
    my ($payload) = @_;
    my ($theirs) = $payload =~ /\A\Q$RECORDS_PREFIX\E([ -~\n]+)\z/ or return;
    merge_switches($theirs) if grep { index("\n$records", "\n$_\n") < 0 } split /\n/, $theirs;
}

sub format_switches_question { return $records ? "show acl /etc/haproxy/maintenance.acl" : undef }

# HAProxy misses a switch that is made while it hangs or reloads.
sub check_loaded_switches {
    my ($answer) = @_;
    my %is_loaded = map { $_ => 1 } $answer =~ /^0x\S+ (\S+)$/mg;
    my @wanted = $records =~ /^(\S+) on /mg;
    merge_switches() if @wanted != keys %is_loaded || grep { !$is_loaded{$_} } @wanted;
}

1;
