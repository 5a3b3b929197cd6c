#!/usr/bin/perl
# Answers at the status port, whose listening socket is its standard input. For galera-status@all.service.
#
#   /synced   of load balancers, twice a second each: from what MariaDB has last said over one connection that is kept, so that a question
#             starts no program, and is answered also while MariaDB hangs
#             With the header X-Wait, of a load balancer that holds a new client: not while MariaDB's next answer is overdue
#   /applied  of a load balancer before it changes the writer, and of peers: once this node has applied all earlier writes
#   /written  of peers: once this node's disk has completed a write. The body of both is that word, a protocol token
#   else      of other nodes and of people: by galera-status.sh, which asks anew
#
# It also notes whether this node is the one that clients write to; see galera-majority.sh.
# Modules of perl-base alone.
use strict;
use IPC::Open2 qw(open2);
use POSIX qw(WNOHANG);

my $EVERY = 0.2;  # seconds from an answer of MariaDB to the next question
my $AGAIN = 0.5;  # until one that has not let anybody in is tried again
my $HANGS = 2;    # without an answer
my $QUIET = 2;    # since another node has written, for this one to count as the writer
my $PATIENCE = 5; # with whoever does not finish a request
my $CHOSEN = 2;   # seconds for which a health check that names this node as the writer stays valid
my $MOST = 64;    # requests at a time, of either kind
my $WRITES = "/var/lib/galera-status/writes";
my $LEAVING = "/run/ha-cluster/leaving";
my $WRITER_BACKUP = "/run/ha-cluster-writer-backup"; # locked by physical-galera.sh
my $BEHIND = "/run/galera-monitor/behind"; # see galera-catch-up.sh
my ($SYNCED, $AWAIT_QUEUE_SQL) = @ARGV;
my $HERE = $0 =~ s|/[^/]*$||r;
my %PROOFS = (
    applied => "mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --execute '$AWAIT_QUEUE_SQL'",
    written => "echo | $HERE/elected-write-disk.pl /var/lib/mysql",
);
my @NAMES = qw(local_state_comment ready cluster_status cluster_conf_id last_committed replicated);
my $QUESTION = "SHOW GLOBAL STATUS WHERE Variable_name IN (" . join(",", map { "'wsrep_$_'" } @NAMES) . "); SELECT 'end';\n";

my ($client, $from, $to, $heard, $asked); # the kept connection; since when it owes an answer
my ($due, $said) = (0, undef);            # what it has said by names; nothing where it does not answer; undefined at first
my (%requests, %children);
my ($before, $highest, $own_at, $others_at, $noted); # see note_writer
my $chosen_until = 0;                     # see the X-Writer header in render/stickyWriter.ts

sub now { (POSIX::times())[0] / POSIX::sysconf(POSIX::_SC_CLK_TCK()) }

sub start {
    my ($command, $output) = @_;
    my $child = fork() // return;
    return $children{$child} = $child if $child;
    open(STDIN, "<", "/dev/null");
    open(STDOUT, ">&", $output || \*STDERR);
    $SIG{PIPE} = "DEFAULT";
    exec(@$command) or POSIX::_exit(1);
}

sub ask {
    $client ||= open2($from, $to, "sh", "-c", 'exec mariadb "$@" 2>/dev/null', "sh", "--no-defaults", "--socket=/run/mysqld/mysqld.sock",
        qw(--batch --skip-column-names --unbuffered --skip-reconnect));
    ($heard, $asked) = ("", now());
    syswrite($to, $QUESTION);
}

sub hear {
    if (!sysread($from, $heard, 4096, length($heard))) {
        close($_) for $from, $to;
        ($client, $from, $to, $asked, $said, $due) = (undef, undef, undef, undef, {}, now() + $AGAIN);
        # The mark stays, for a power cut; the next start of MariaDB takes it away.
        ($before, $own_at, $noted) = ();
    } elsif ($heard =~ /^end\n/m) {
        ($asked, $said, $due) = (undef, { $heard =~ /^wsrep_(\w+)\t(.*)$/mg }, now() + $EVERY);
        note_writer() if $said->{cluster_status} eq "Primary";
    }
}

# Transactions of other nodes are those that are committed here and were not sent from here. Own ones are sent before they are committed,
# so that count dips while they are under way: only a new highest says anything. Another view of the cluster takes a number as well.
sub note_writer {
    my $others = $said->{last_committed} - $said->{replicated};
    if ($before && $said->{replicated} >= $before->{replicated}) {
        my $views = $said->{cluster_conf_id} - $before->{cluster_conf_id};
        $highest += $views if $views > 0;
        # Galera renames its file of the view, and does not wait for the disk.
        start(["sync", "/var/lib/mysql"]) if $views;
        $own_at = now() if $said->{replicated} > $before->{replicated};
        ($highest, $others_at, $own_at) = ($others, now(), undef) if $others > $highest;
    } else {
        $highest = $others;
    }
    $before = $said;
    $own_at = undef if lacks();
    mark($own_at && now() - $others_at >= $QUIET ? 1 : 0);
}

# Without it where load balancers may have sent clients elsewhere, whose writes it has yet to see.
sub mark {
    my ($writes) = @_;
    return if defined($noted) && $noted == $writes;
    $noted = $writes;
    # A disk that hangs must not keep anybody waiting here.
    if ($writes) { open(my $mark, ">", $WRITES) } else { unlink($WRITES) }
    start(["sync", $WRITES =~ s|/[^/]*$||r]);
}

sub hangs { defined($asked) && now() - $asked >= $HANGS }

sub is_writer_backup_running {
    open(my $lock, "<", $WRITER_BACKUP) or return 0;
    return !flock($lock, 1 | 4); # LOCK_SH | LOCK_NB
}

# Why no client is to be sent here; the first line of galera-status.sh has the same words.
sub lacks {
    return "MariaDB does not answer" if hangs() || !%$said;
    return "about to stop (farewell.sh)" if -e $LEAVING;
    return "not synced: stuck applying writes, and out of flow control" if -e $BEHIND;
    return "" if "@$said{qw(local_state_comment ready cluster_status)}" eq $SYNCED;
    return "" if "@$said{qw(local_state_comment ready cluster_status)}" =~ m{^(Donor/Desynced|Joined) ON Primary$} && is_writer_backup_running();
    return "not synced: $said->{local_state_comment}, $said->{cluster_status}, ready $said->{ready}";
}

sub format_response {
    my ($status, $text) = @_;
    return sprintf("HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s\n", $status, length($text) + 1, $text);
}

# Whether it is done with. The whole request first: closing a socket with unread bytes resets it, and haproxy takes that for a dead server.
sub served {
    my ($request) = @_;
    return now() - $request->{since} > $PATIENCE || length($request->{text}) > 8192 if $request->{text} !~ /\n\r?\n/;
    my ($path) = $request->{text} =~ m|^\S+ /(\S*)\s|;
    if ($path ne "synced" && !$PROOFS{$path}) {
        local $ENV{IS_WRITER} = now() < $chosen_until ? "yes" : "";
        start(["$HERE/galera-status.sh"], $request->{socket}) if keys(%children) < $MOST;
        return 1;
    }
    $chosen_until = now() + $CHOSEN if $request->{text} =~ m|^X-Writer: (\d+)/\1\r?$|mi;
    return 0 if !$said && !hangs();
    my $lacks = lacks();
    return 0 if !$lacks && $request->{text} =~ /^X-Wait:/mi && defined($asked) && now() - $asked > $EVERY;
    my $response = $lacks ? format_response("503 Service Unavailable", $lacks) : format_response("200 OK", $path);
    if ($lacks || !$PROOFS{$path}) {
        syswrite($request->{socket}, $response);
    } elsif (keys(%children) < $MOST) {
        start(["sh", "-c", 'timeout $1 sh -c "$2" >/dev/null 2>&1 && printf %s "$3"', "sh", $PATIENCE, $PROOFS{$path}, $response], $request->{socket});
    }
    return 1;
}

sub take {
    accept(my $socket, STDIN) or return;
    my ($oldest) = sort { $requests{$a}{since} <=> $requests{$b}{since} } keys(%requests);
    delete $requests{$oldest} if keys(%requests) >= $MOST;
    $requests{ fileno($socket) } = { socket => $socket, text => "", since => now() };
}

# Scripts of another version have come. It goes on where these have none of this name.
my $inode = (stat($0))[1];
sub is_outdated { ((stat($0))[1] // $inode) != $inode }

$SIG{PIPE} = "IGNORE";
fcntl(STDIN, POSIX::F_SETFL(), POSIX::O_NONBLOCK());
while (1) {
    ask() if !defined($asked) && now() >= $due;
    my $ready = "";
    vec($ready, $_, 1) = 1 for 0, keys(%requests), $from ? fileno($from) : ();
    next if select($ready, undef, undef, defined($asked) ? $EVERY : $due > now() ? $due - now() + 0.01 : 0) < 0;
    hear() if $from && vec($ready, fileno($from), 1);
    mark($own_at = 0) if hangs() && $noted;
    for my $number (keys(%requests)) {
        my $request = $requests{$number};
        my $gone = vec($ready, $number, 1) && !sysread($request->{socket}, $request->{text}, 4096, length($request->{text}));
        delete $requests{$number} if served($request) || $gone;
    }
    while ((my $ended = waitpid(-1, WNOHANG)) > 0) { delete $children{$ended} }
    # systemd starts the other one for whoever waits at the socket.
    exit(0) if !%requests && !%children && is_outdated();
    take() if vec($ready, 0, 1);
}
