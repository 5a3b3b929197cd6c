#!/usr/bin/perl
# Keeps this node from holding back the cluster's writes. Runs as mysql.
#
# Once a second it checks that MariaDB has applied what it received, and that the data disk completes a write. Helper
# processes do the waiting, and this one never touches the disk. Time is counted in rounds, so that a server that was
# paused or starved of CPU does not blame its disk. Uses only modules of perl-base.
use strict;
use IO::Socket::INET;
use IPC::Open2 qw(open2);
use POSIX qw(WNOHANG);

my $STATUS_PORT = 9200;
my $HERE = $0 =~ s|/[^/]*$||r;
my $STATE = "/run/galera-monitor";
my $DISK_SUSPECT_ROUNDS = 6; # without a completed write, before the peers are asked
my $DISK_EVIDENCE_ROUNDS = 3; # in a row, in which only this node's disk hangs

# Each helper answers its question with text that ends in the line "end".
my $mariadb = {
    command => ["sh", "-c", 'exec mariadb "$@" 2>/dev/null', "sh",
        qw(--no-defaults --socket=/run/mysqld/mysqld.sock --batch --skip-column-names --unbuffered --skip-reconnect),
        "--init-command=SET wsrep_sync_wait = 1, slow_query_log = 0"],
    question => "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_incoming_addresses', 'wsrep_local_index'); SELECT 'end';\n",
};
my $disk = { command => ["$HERE/elected-write-disk.pl", "/var/lib/mysql"], question => "end\n" };

my ($own_address, @peers, $voters); # as of MariaDB's last answer
my $evidence = 0;
my $catch_up_pid;

sub ask {
    my ($helper) = @_;
    return if defined($helper->{waited});
    open2($helper->{from}, $helper->{to}, @{ $helper->{command} }) if !$helper->{to};
    @$helper{qw(waited answer)} = (0, "");
    syswrite($helper->{to}, $helper->{question});
}

sub stop { delete @{ $_[0] }{qw(from to waited)} }

# Ends a round. Afterwards, `waited` is defined only if the helper still owes its answer.
sub collect {
    my ($helper) = @_;
    return if !defined($helper->{waited});
    $helper->{waited}++;
    vec(my $ready = "", fileno($helper->{from}), 1) = 1;
    return if select($ready, undef, undef, 0) <= 0;
    return stop($helper) if !sysread($helper->{from}, $helper->{answer}, 4096, length($helper->{answer}));
    delete $helper->{waited} if $helper->{answer} =~ /^end\n/m;
}

# A witness is a member without an address.
sub note_members {
    my %status = $mariadb->{answer} =~ /^wsrep_(\w+)\t(.*)\n/mg;
    return if keys(%status) < 2;
    my @members = map { s/:\d+$//r } split(/,/, $status{incoming_addresses}, -1);
    ($own_address, $voters) = ($members[ $status{local_index} ], scalar(@members));
    @peers = grep { $_ ne "" && $_ ne $own_address } @members;
}

sub can_peer_write {
    my $peer = IO::Socket::INET->new(PeerAddr => $_[0], PeerPort => $STATUS_PORT, Timeout => 1) or return 0;
    syswrite($peer, "GET /written HTTP/1.0\r\n\r\n");
    vec(my $ready = "", fileno($peer), 1) = 1;
    my $answer;
    return select($ready, undef, undef, 1) > 0 && sysread($peer, $answer, 4096) && $answer =~ /^written$/m;
}

# A stall that all disks share, such as an outage of the cloud's storage, must stop no node. Neither may the loss of this
# node cost the others their quorum.
sub is_only_own_disk_hung {
    return $disk->{waited} >= $DISK_SUSPECT_ROUNDS && $voters >= 3 && !grep { !can_peer_write($_) } @peers;
}

# A shutdown would wait for the disk. The peers already have every acknowledged write, as after a power loss, and systemd
# starts MariaDB again when the disk is back.
sub kill_mariadb {
    open(my $file, "<", "/run/mysqld/mysqld.pid") or return;
    my ($pid) = <$file> =~ /^([1-9]\d*)$/ or return;
    kill("KILL", $pid) or return;
    $voters = 0;
    open(my $record, ">", "$STATE/disk-hung");
    print "<3>Killed MariaDB, because its disk has not completed a write for $disk->{waited} s, while the other nodes' disks work\n";
}

sub start_catch_up {
    $catch_up_pid = fork() // return;
    return if $catch_up_pid;
    $SIG{PIPE} = "DEFAULT";
    exec("$HERE/galera-catch-up.sh", $own_address, @peers) or POSIX::_exit(1);
}

$| = 1;
$SIG{PIPE} = "IGNORE";
# Exit when a push replaces the scripts, so that systemd starts the new ones.
my $inode = (stat($0))[1];
while ((stat($0))[1] == $inode) {
    ask($mariadb);
    sleep(1);
    collect($_) for $mariadb, $disk;
    note_members();
    while ((my $ended = waitpid(-1, WNOHANG)) > 0) { undef $catch_up_pid if $ended == $catch_up_pid }

    $evidence = is_only_own_disk_hung() ? $evidence + 1 : 0;
    collect($disk) if $evidence == $DISK_EVIDENCE_ROUNDS;
    kill_mariadb() if $evidence >= $DISK_EVIDENCE_ROUNDS && $disk->{waited};
    # Leave the data folder alone while MariaDB is stopped or receives a state transfer.
    if ($mariadb->{to}) { ask($disk) } elsif (!$disk->{waited}) { stop($disk) }

    start_catch_up() if !$catch_up_pid && ($mariadb->{waited} && @peers || -e "$STATE/behind");
}
