#!/usr/bin/perl
# Stops writes to the database before any node's disk is full, and allows them again once there is room. It decides, and
# reserve.sh acts. Its variables come from its unit; see reserve.ts.
#
# Replication copies every write to every node, so each node reports its disk to the others, and all react to the
# fullest one. Sizes are in MiB.
use strict;
use List::Util qw(max min);
use POSIX qw(WNOHANG);
require("syscall.ph"); # both databases depend on the package that has it
require($0 =~ s|[^/]*$|elected-pings.pl|r);

my $REPORT = "ha-cluster disk"; # protocol token; followed by "ROOM RESERVE ALARMS SERVES"
my $STATE = "/run/ha-cluster-reserve";
my $NOT_RUNNING = 3; # exit code of reserve.sh
my $EXHAUSTED = 4;   # free space at which writes begin to fail
my $PLENTY = 4;      # times the reserve: a peer with this much room was not filled by the same data
# In rounds of 0.1 s:
my $SECOND = 10;
my $SILENT = 5 * $SECOND; # after which a peer's report no longer counts
my $ALONE = 15 * $SECOND; # for which the only full node stops all writes, before it leaves the cluster
my @PEERS = split(/,/, $ENV{PEERS});

# ROOM is the free space plus the ballast. ALARMS is 0 while there is enough room, and then counts each further loss.
my %own = (name => "this server", room => 0, reserve => 0, alarms => 0, serves => 0);
my (%peers, %running, %handled_alarms, %published);
my ($round, $free, $alarm_room, $last_mode, $next_enforcement, $is_abort_due, $alone_rounds) = (0, undef, 0, "", $SECOND);

# The ballast holds a part of the reserve, for the case that another program fills the disk. It has no name, so that
# no state transfer or backup copies it.
my $ballast;
sub ballast_size { $ballast ? (stat($ballast))[12] >> 11 : 0 }

sub grow_ballast {
    my ($size) = @_;
    if (!$ballast) {
        my $path = "$ENV{FOLDER}/.ha-cluster-reserve";
        open($ballast, ">", $path) or return undef($ballast);
        unlink($path);
    }
    system("fallocate", "-l", "${size}M", "/proc/$$/fd/" . fileno($ballast));
}

sub measure_disk {
    my ($path, $statfs) = ("$ENV{FOLDER}/", "\0" x 256);
    syscall(SYS_statfs(), $path, $statfs) == 0 or die "cannot measure $path: $!\n";
    my ($blocks, $available, $block) = (unpack("Q10", $statfs))[2, 4, 9];
    my $was_exhausted = defined($free) && $free < $EXHAUSTED;
    $free = $available * $block >> 20;
    my $reserve = $own{reserve} = $ENV{RESERVE} // min(5120, max(768, int(($blocks * $block >> 20) / 20)));
    my $room = $own{room} = $free + ballast_size();
    # Released any earlier, the space would go to the program that is filling the disk.
    truncate($ballast, ballast_size() << 19) if $ballast && $was_exhausted && $free < $EXHAUSTED;
    my $wanted = min(256, $reserve >> 2);
    grow_ballast($wanted) if $round % (10 * $SECOND) == 0 && ballast_size() < $wanted && $room > $reserve / 2;

    if ($room >= $reserve * ($own{alarms} ? 1.25 : 1)) {
        $own{alarms} = 0;
    } elsif (!$own{alarms} || $room < $alarm_room - max($EXHAUSTED, $alarm_room / 8)) {
        $own{alarms}++;
        $alarm_room = $room;
    } else {
        $alarm_room = max($alarm_room, $room);
    }
    ping("$REPORT @own{qw(room reserve alarms serves)}", @PEERS);
}

sub is_near_reserve { $_[0]{room} < 2 * $_[0]{reserve} + 1024 }

# While every disk has plenty of room, five rounds pass at once, which saves CPU time.
sub hear_peers {
    my $rounds = $round % 5 || %running || grep({ is_near_reserve($_) } \%own, values(%peers)) ? 1 : 5;
    local $main::ROUND = $rounds / $SECOND;
    $round += $rounds - 1;
    my (undef, $told) = round();
    for (keys(%$told)) {
        my ($name, @values) = /^(\S+) $REPORT (\d+) (\d+) (\d+) ([01])$/ or next;
        next if !grep { $_ eq $name } @PEERS;
        @{ $peers{$name} }{qw(name heard room reserve alarms serves)} = ($name, $round, @values);
    }
    delete @peers{ grep { $round - $peers{$_}{heard} > $SILENT } keys(%peers) };
}

# Runs reserve.sh in the background, because a database can be slow to answer.
sub start {
    my ($action, @arguments) = @_;
    my $child = fork() // return;
    return $running{$action} = $child if $child;
    exec($0 =~ s|[^/]*$|reserve.sh|r, $action, @arguments) or POSIX::_exit(1);
}

sub reap_actions {
    for my $action (keys(%running)) {
        waitpid($running{$action}, WNOHANG) or next;
        delete $running{$action};
        next if $action eq "leave" || $action eq "return";
        $own{serves} = $? >> 8 == $NOT_RUNNING ? 0 : 1;
        next if !$? || !$own{serves};
        $next_enforcement = min($next_enforcement, $round + $SECOND);
        $is_abort_due = 1 if $action eq "abort";
    }
}

# A peer whose database is stopped receives no writes, so its disk does not count.
sub enforce_reserve {
    my @serving = sort { $a->{room} <=> $b->{room} } \%own, grep { $_->{serves} } values(%peers);
    my @full = grep { $_->{alarms} } @serving;
    my $mode = @full ? "refuse" : "allow";
    $is_abort_due = @full && ($is_abort_due || grep { $_->{alarms} != $handled_alarms{ $_->{name} } } @full);
    %handled_alarms = map { $_->{name} => $_->{alarms} } @full;
    my $fullest = $full[0] // $serving[0];
    publish(problem => !@full ? "" : ($own{serves} ? "writes are refused: " : "") . describe($fullest));
    return if $running{abort} || $round < $SECOND;
    return if !$is_abort_due && ($running{allow} || $running{refuse} || $mode eq $last_mode && $round < $next_enforcement);
    if ($mode ne $last_mode) { print @full ? "<3>Refusing writes: " . describe($fullest) . ".\n" : "Writes are allowed.\n" }
    start($is_abort_due ? "abort" : $mode, @$fullest{qw(room reserve)});
    ($last_mode, $is_abort_due, $next_enforcement) = ($mode, 0, $round + (@full || $own{alarms} ? 2 : 10) * $SECOND);
}

sub describe {
    my ($node) = @_;
    return sprintf("the disk of %s is full (%d MiB left, %d MiB needed)", @$node{qw(name room)}, $node->{reserve} * 1.25);
}

# One server's fault must not stop the writes for long. The node returns when it has room, or when its peers need it.
sub leave_or_return {
    return if $running{leave} || $running{return};
    my @healthy = grep { $_->{serves} && !$_->{alarms} } values(%peers);
    my $is_alone = $own{alarms} && $own{serves} && @PEERS && @PEERS == grep { $_->{room} >= $PLENTY * $_->{reserve} } @healthy;
    $alone_rounds = $is_alone ? $alone_rounds + 1 : 0;
    if ($alone_rounds >= $ALONE) {
        $alone_rounds = 0;
        start("leave");
    } elsif (-s "/run/ha-cluster/stopped" && $round > $SILENT && $round % $SECOND == 0 && (!$own{alarms} || @healthy < @PEERS)) {
        start("return");
    }
}

sub publish {
    my ($name, $text) = @_;
    return if exists($published{$name}) && $published{$name} eq $text;
    open(my $file, ">", "$STATE/$name.new") or return;
    print $file $text;
    $published{$name} = $text if close($file) && rename("$STATE/$name.new", "$STATE/$name");
}

for (; is_current(); $round++) {
    measure_disk() if $round % 5 == 0 || is_near_reserve(\%own);
    publish("reserve-mib" => $own{reserve});
    reap_actions();
    enforce_reserve();
    leave_or_return();
    hear_peers();
}
