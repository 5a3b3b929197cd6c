#!/usr/bin/perl
# galera-dump.pl SOCKET RELAY_SOCKET TIMEOUT ARGUMENT…: runs mariadb-dump against SOCKET, so that loading its output
# gives the same values.
#
# mariadb-dump reads rows as text. The server then rounds a FLOAT to six digits, and replaces characters that have no
# unique equivalent in Unicode. No option changes that, and no second session can share the dump's snapshot. The dump
# therefore connects through a relay on RELAY_SOCKET, which edits its queries for rows.
#
# TIMEOUT is the number of seconds for which the server waits for a reader that has stalled.
# Modules of perl-base alone.
use strict;
use warnings;
use IO::Select;
use IO::Socket::UNIX;

my ($socket, $relay_socket, $timeout, @arguments) = @ARGV;
my $COM_QUERY = "\x03";
my $NAME = qr/(?:`[^`]*`)+/;
my $SELECT_ROWS = 'SELECT /*!40001 SQL_NO_CACHE */';

# Returns SQL for a name or other text, which no sql_mode can read differently.
sub to_literal { return "_utf8mb4 X'" . unpack('H*', shift) . "'" }

sub unquote { return substr(shift, 1, -1) =~ s/``/`/gr }

# Returns a statement that stores the exact form of a query for rows in @exact_query. A column that is selected as
# binary is dumped in hexadecimal, and loaded without a conversion.
sub prepare_exact_query {
    my ($query) = @_;
    my ($columns, $table) = $query =~ /^\Q$SELECT_ROWS\E ((?:$NAME|, )+) FROM ($NAME)\z/
        or die "This version of mariadb-dump reads rows with an unknown query, so the dump might not be exact: $query\n";
    my $position = 'FIELD(BINARY column_name, ' . join(', ', map { to_literal(unquote($_)) } $columns =~ /$NAME/g) . ')';
    return "SET SESSION net_write_timeout = GREATEST(\@\@net_write_timeout, $timeout), \@exact_query = (
        SELECT CONCAT('$SELECT_ROWS ', GROUP_CONCAT(CASE
            WHEN data_type = 'float' THEN CONCAT('CAST(', name, ' AS DOUBLE) ', name)
            WHEN data_type RLIKE '(char|text)\$' AND character_set_name NOT RLIKE '^(utf8|latin1)' THEN CONCAT('CONVERT(', name, ' USING binary) ', name)
            ELSE name END ORDER BY position), ' FROM ', ${\ to_literal($table)})
        FROM (SELECT CONCAT('`', REPLACE(column_name, '`', '``'), '`') name, $position position, data_type, character_set_name
            FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = ${\ to_literal(unquote($table))}) dumped
        WHERE position > 0)";
}

sub read_bytes {
    my ($from, $length) = @_;
    my $bytes = '';
    sysread($from, $bytes, $length - length $bytes, length $bytes) or exit while length $bytes < $length;
    return $bytes;
}

# Returns a packet's sequence number, which is 0 for a command, and its payload.
# See https://mariadb.com/kb/en/0-packet/.
sub read_packet {
    my ($from) = @_;
    my $header = unpack 'V', read_bytes($from, 4);
    return ($header >> 24, read_bytes($from, $header & 0xffffff));
}

sub write_packet {
    my ($to, $sequence, $payload) = @_;
    print {$to} pack('V', $sequence << 24 | length $payload), $payload or exit;
}

# The client waits for each response, so the server is idle whenever a command arrives.
sub relay_packet {
    my ($client, $server) = @_;
    my ($sequence, $payload) = read_packet($client);
    if ($sequence == 0 && $payload =~ /^$COM_QUERY(SELECT \S* ?SQL_NO_CACHE.*)/s) {
        for my $statement ('SET SESSION group_concat_max_len = 16777216', prepare_exact_query("$1")) {
            write_packet($server, 0, $COM_QUERY . $statement);
            my @response = read_packet($server);
            return write_packet($client, @response) if $response[1] !~ /^\0/;
        }
        $payload = "${COM_QUERY}EXECUTE IMMEDIATE \@exact_query";
    } elsif ($sequence == 0) {
        # Leave out generated columns, for which MySQL accepts no values.
        $payload =~ s/^${COM_QUERY}select column_name, .*? from information_schema\.columns where \K/is_generated = 'NEVER' and /;
    }
    write_packet($server, $sequence, $payload);
}

sub relay {
    my ($client) = @_;
    my $server = IO::Socket::UNIX->new(Peer => $socket) or die "Cannot connect to $socket: $!\n";
    my $sockets = IO::Select->new($client, $server);
    while (my ($ready) = $sockets->can_read) {
        if ($ready == $client) {
            relay_packet($client, $server);
        } else {
            sysread($server, my $bytes, 1 << 18) or return;
            print {$client} $bytes or return;
        }
    }
}

unlink $relay_socket;
my $listener = IO::Socket::UNIX->new(Local => $relay_socket, Listen => 1) or die "Cannot listen on $relay_socket: $!\n";
my $relay_pid = fork // die "Cannot start the relay: $!\n";
if (!$relay_pid) {
    close STDOUT;
    relay(scalar $listener->accept);
    exit;
}
close $listener;

my $is_whole = open my $dump, '-|', 'mariadb-dump', '--no-defaults', "--socket=$relay_socket", '--skip-ssl', '--hex-blob', '--complete-insert', @arguments;
my $has_mode;
while ($is_whole && defined(my $line = <$dump>)) {
    # Without this mode, a stored date such as February 31 is loaded as 0000-00-00.
    $has_mode ||= $line =~ s{^/\*!40101 SET \@OLD_SQL_MODE=.* SQL_MODE='\K}{ALLOW_INVALID_DATES,};
    $is_whole = print $line;
}
$is_whole = close($dump) && close(STDOUT) && $is_whole;
kill 'KILL', $relay_pid;
waitpid $relay_pid, 0;
exit !$is_whole;
