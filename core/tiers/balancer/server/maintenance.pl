#!/usr/bin/perl
# Switches services to their maintenance page on this load balancer, without a reload.
#
#   maintenance.pl on|off WHO SERVICE…  run by `ha-cluster maintenance`; prints "active" if this server holds the VIPs
#   maintenance.pl merge [RECORDS]      run by checker.pl, with a peer's records
#
# Both keep the newest record of each service that haproxy.cfg has, and make the running HAProxy agree with the records.
# A new HAProxy process reads them itself. The record of an "off" is kept, so that it overrules a peer's older "on".
use strict;
use warnings;
use Fcntl qw(LOCK_EX);
use IO::Handle;

my $HERE = $0 =~ s{/[^/]*$}{}r;
my $RECORDS = "/var/lib/ha-cluster/service-maintenance"; # lines "SERVICE on|off UNIX-TIME WHO"
my $ACL = "/etc/haproxy/maintenance.acl";

sub read_text {
    open(my $file, "<", $_[0]) or return "";
    local $/;
    return <$file> // "";
}

# Returns the newest record of each service. All load balancers break a tie in the same way.
sub parse_records {
    my ($text) = @_;
    my %records;
    while ($text =~ /^(([\w.-]+) (on|off) (\d{1,12}) [!-~]{1,100})$/mga) {
        my $known = $records{$2};
        next if $known && ($known->{at} <=> $4 || $known->{line} cmp $1) >= 0;
        $records{$2} = { line => $1, is_on => $3 eq "on", at => $4 };
    }
    return %records;
}

sub save_records {
    my ($text) = @_;
    open(my $file, ">", "$RECORDS.new") or die "cannot write $RECORDS.new: $!\n";
    print($file $text) && $file->flush && $file->sync && close($file) && rename("$RECORDS.new", $RECORDS)
        or die "cannot write $RECORDS: $!\n";
    if (open(my $folder, "<", $RECORDS =~ s{/[^/]*$}{}r)) { $folder->sync }
}

sub ask_haproxy {
    open(my $output, "-|", "$HERE/ask.sh", "unix", "/run/haproxy/admin.sock", $_[0], 10) or die "cannot run ask.sh: $!\n";
    my $answer = join("", <$output>);
    close($output) or die "haproxy does not answer. It applies the switch once it is back. See: systemctl status haproxy\n";
    return $answer;
}

sub update_haproxy {
    my %is_wanted = map { $_ => 1 } @_;
    my %is_loaded = map { $_ => 1 } ask_haproxy("show acl $ACL") =~ /^0x\S+ (\S+)$/mg;
    my @commands = (map({ "add acl $ACL $_" } grep { !$is_loaded{$_} } @_), map { "del acl $ACL $_" } grep { !$is_wanted{$_} } keys %is_loaded);
    for my $command (@commands) {
        my $answer = ask_haproxy($command) =~ s/\s+\z//r;
        die "haproxy refused `$command`: $answer\n" if $answer ne "";
    }
}

my ($action, @arguments) = @ARGV;
($action // "") eq "merge" || ($action // "") =~ /^(on|off)$/ && @arguments >= 2
    or die "usage: maintenance.pl on|off WHO SERVICE… | merge [RECORDS]\n";

# Not the server's lock, because a switch must not wait for a push.
open(my $lock, ">", "$RECORDS.lock") or die "cannot write $RECORDS.lock: $!\n";
flock($lock, LOCK_EX) or die "cannot lock $RECORDS.lock: $!\n";

my %has_switch = map { $_ => 1 } read_text("/etc/haproxy/haproxy.cfg") =~ /\{ str\((\S+)\) -m str -f \Q$ACL\E \}/g;
my $saved = read_text($RECORDS);
my %before = parse_records($saved);
my $news = $arguments[0] // "";
if ($action ne "merge") {
    my ($who, @services) = @arguments;
    $who = substr($who =~ s/[^!-~]/_/gr, 0, 100) || "-";
    $has_switch{$_} or die "haproxy.cfg has no switch for the service $_. Run: pulumi up\n" for @services;
    # A new record must be the newest, even if a peer's clock is ahead.
    $news = join("", map { "$_ $action " . ($before{$_} && $before{$_}{at} >= time ? $before{$_}{at} + 1 : time) . " $who\n" } @services);
}
my %records = parse_records("$saved\n$news");
my @services = sort grep { $has_switch{$_} } keys %records;
my $text = join("", map { "$records{$_}{line}\n" } @services);
save_records($text) if $text ne $saved;
update_haproxy(grep { $records{$_}{is_on} } @services);
print "active\n" if $action ne "merge" && -e "/run/ha-cluster/master";
