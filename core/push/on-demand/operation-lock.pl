#!/usr/bin/perl
# The server side of the operation lock; see clients/ssh/lock/. It is sent over SSH, so it needs no installed scripts.
#
#   hold ID SINCE WHO COMMAND   takes the lock, and keeps it while lines arrive on standard input
#   show                        prints the holder
#   show-deployment             describes the deployment that has locked this server
#   break                       stops the holder and that deployment, and lets the next operation ignore unfinished work
#
# `hold` prints "locked HOLDER" and exits, or reports what is going on here and prints "held". It then accepts:
#
#   (empty line)                a heartbeat, which is echoed
#   start DETAILS               records the operation in the history, and marks it as unfinished
#   end RESULT [idle] [on=A,B]  records the result, and the servers that failed; "idle" if no work can be left anywhere
#
# Other versions of ha-cluster use the same files, so their formats must stay compatible.
use strict;
use warnings;
use Fcntl qw(:DEFAULT :flock);

my ($RUN, $STATE) = ('/run/ha-cluster', '/var/lib/ha-cluster');
my $LOCK = "$RUN/operation";                  # "PID HOLDER" while it is locked; each heartbeat touches it
my $UNFINISHED = "$RUN/operation-unfinished"; # the last holder, unless it ended with "idle"
my $DEPLOYER = "$RUN/deployer";               # see deploy-session.sh
my $HISTORY = "$STATE/operations";            # see record-operation.sh
my $MAX_HISTORY_BYTES = 262144;
my $EXPIRY_SECONDS = 30;

my ($action, @holder) = @ARGV;
my ($id, undef, $who, $command) = @holder;
my ($lock, $is_held);
$| = 1;
umask 022;

sub read_line {
    open my $file, '<', shift or return '';
    return (<$file> // '') =~ s/\n//r;
}

sub read_holder { return split ' ', read_line($LOCK), 2 }

sub read_mtime { return (stat shift)[9] // 0 }

sub is_locked {
    open my $file, '<', shift or return 0;
    return !flock $file, LOCK_SH | LOCK_NB;
}

# Errors are ignored, so that a full disk does not prevent a repair.
sub write_line {
    my ($mode, $path, $line) = @_;
    open my $file, $mode, $path or return;
    syswrite $file, "$line\n";
}

sub append_to_history {
    my ($event, $details) = @_;
    rename $HISTORY, "$HISTORY.1" if (-s $HISTORY || 0) > $MAX_HISTORY_BYTES;
    my @time = gmtime;
    my $time = sprintf '%d-%02d-%02dT%02d:%02d:%02dZ', $time[5] + 1900, $time[4] + 1, @time[3, 2, 1, 0];
    write_line('>>', $HISTORY, "$time $id $event $who $command $details");
}

# Gives up only after seeing a heartbeat of the holder. A silent holder is about to expire.
sub take_lock {
    mkdir $RUN;
    sysopen $lock, $LOCK, O_RDWR | O_CREAT, 0600 or die "cannot open $LOCK: $!\n";
    my $last_heartbeat = read_mtime($LOCK);
    until (flock $lock, LOCK_EX | LOCK_NB) {
        my ($pid, $other) = read_holder();
        if ($other && $other eq "@holder") {
            kill TERM => $pid; # this operation's previous connection
        } elsif ($other && read_mtime($LOCK) != $last_heartbeat) {
            print "locked $other\n";
            exit;
        }
        select undef, undef, undef, 0.1;
    }
    $is_held = 1;
    write_line('>', $LOCK, "$$ @holder");
}

sub report_activity {
    printf "unfinished %d %s\n", time - read_mtime($UNFINISHED), read_line($UNFINISHED) if -s $UNFINISHED;
    print -s $DEPLOYER ? 'deploying ' . read_line($DEPLOYER) . "\n" : "working\n" if is_locked("$STATE/lock");
    print "rebooting\n" if (`timeout 2 systemctl is-system-running 2>/dev/null` // '') =~ /^(starting|stopping)/;
}

sub hold_lock {
    $SIG{$_} = sub { exit } for qw(ALRM HUP TERM);
    $SIG{USR1} = sub { print "broken\n"; exit };
    $SIG{PIPE} = 'IGNORE';
    alarm $EXPIRY_SECONDS + 5;
    take_lock();
    alarm $EXPIRY_SECONDS;
    report_activity();
    print "held\n";
    my $details;
    while (my $line = <STDIN>) {
        alarm $EXPIRY_SECONDS;
        utime undef, undef, $LOCK, defined $details ? $UNFINISHED : ();
        if ($line =~ /^start (.*)/) {
            $details = $1;
            write_line('>', $UNFINISHED, "@holder");
            append_to_history('started', $details);
        } elsif ($line =~ /^end (\w+)( idle)?( on=\S+)?/) {
            unlink $UNFINISHED if $2;
            append_to_history("$1", ($details // '') . ($3 // ''));
            return;
        }
        print "\n";
    }
}

END { truncate $lock, 0 if $is_held }

my ($pid, $current) = is_locked($LOCK) ? read_holder() : ();
if ($action eq 'hold') {
    hold_lock();
} elsif ($action eq 'show') {
    print $current // '';
} elsif ($action eq 'show-deployment') {
    print read_line($DEPLOYER) if is_locked("$STATE/lock");
} elsif ($action eq 'break') {
    kill USR1 => $pid if $pid;
    unlink $UNFINISHED;
    system 'pkill', '-f', '^timeout .* ha-deploy-read$' if unlink $DEPLOYER;
}
__END__
