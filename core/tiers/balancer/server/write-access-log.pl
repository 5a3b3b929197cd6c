#!/usr/bin/perl
# write-access-log.pl FOLDER DAYS: stores the log lines that HAProxy sends to the UDP socket on standard input.
#
# The current file is FOLDER/START.log, where START is a Unix time. After an hour or 8 MiB it becomes START.log.gz.
# The socket belongs to systemd, and its buffer holds the lines that arrive while this script compresses or restarts.
use strict;
use warnings;
use Socket qw(MSG_DONTWAIT);

my ($folder, $days) = @ARGV;
my ($FILE_SECONDS, $FILE_BYTES, $BATCH_BYTES) = (3600, 8 << 20, 1 << 20);

chdir $folder or die "cannot open $folder: $!\n";
my ($disk_blocks, $block_bytes) = split ' ', `stat -f -c '%b %S' .`;
my $max_bytes = $disk_blocks * $block_bytes / 10;
$max_bytes = 1 << 30 if $max_bytes > 1 << 30;

my ($file, $is_line_open, $is_stopping);
my ($start, $checked_at, $reported_drops, $unwritten_lines) = (0, 0, 0, 0);

sub list_files {
    opendir my $entries, '.' or die "cannot read $folder: $!\n";
    return sort grep { /^\d+\.log(\.gz)?$/ } readdir $entries;
}

# Leaves room for the current file. A file is deleted when its first line, not its last, reaches the age limit.
sub delete_old_files {
    my $bytes = $FILE_BYTES;
    for my $name (reverse list_files()) {
        next if $file && $name eq "$start.log";
        my ($size, $modified) = (stat $name)[7, 9];
        $bytes += $size // next;
        unlink $name if $bytes > $max_bytes || $modified - $FILE_SECONDS < time - $days * 86400;
    }
}

sub rotate {
    undef $file;
    my @finished = grep { /\.log$/ } list_files();
    system 'gzip', '--fast', '--force', @finished if @finished;
    delete_old_files();
}

sub open_next_file {
    # Readers rely on increasing names, even if the clock goes back.
    my ($newest) = ((list_files())[-1] // 0) =~ /(\d+)/;
    ($start) = sort { $b <=> $a } time, $start + 1, $newest + 1;
    open $file, '>>', "$start.log" or undef $file;
}

# After a failure, such as a full disk, the next batch continues a partly written line. Its newline ends that line.
sub write_lines {
    my ($lines) = @_;
    open_next_file() unless $file;
    my $text = $is_line_open ? "\n$lines" : $lines;
    my $written = $file ? syswrite($file, $text) // 0 : 0;
    $is_line_open = $written < length $text;
    $unwritten_lines += substr($text, $written) =~ tr/\n//;
}

sub receive_lines {
    my $lines = '';
    while (length $lines < $BATCH_BYTES && defined recv(STDIN, my $line, 65536, MSG_DONTWAIT)) {
        if ($line =~ /^\d+\t/) {
            $lines .= $line;
        } elsif ($line !~ /^Proxy /) { # HAProxy also writes its own "Proxy … stopped" to the journal
            print STDERR $line; # a log-format from extraLines
        }
    }
    $lines =~ s{\\/}{/}g; # HAProxy's json converter escapes slashes
    return $lines;
}

# The last column of /proc/net/udp counts the datagrams that did not fit into the socket's buffer.
sub report_lost_lines {
    my $inode = (stat STDIN)[1];
    open my $sockets, '<', '/proc/net/udp' or return;
    my ($drops) = map { $_->[9] eq $inode ? $_->[-1] : () } map { [split] } <$sockets>;
    warn "$drops lines were lost since boot, because they arrived faster than they could be written\n" if $drops > $reported_drops;
    warn "$unwritten_lines lines were lost, because $folder was not writable. Check the free disk space.\n" if $unwritten_lines;
    ($reported_drops, $unwritten_lines) = ($drops, 0);
}

$SIG{TERM} = $SIG{INT} = sub { $is_stopping = 1 };
rotate();
until ($is_stopping) {
    vec(my $readable = '', fileno STDIN, 1) = 1;
    select $readable, undef, undef, 10;
    rotate() if $file && (-s $file >= $FILE_BYTES || time - $start >= $FILE_SECONDS);
    my $lines = receive_lines();
    write_lines($lines) if length $lines;
    if (abs(time - $checked_at) >= 60) {
        $checked_at = time;
        delete_old_files();
        report_lost_lines();
    }
    # Waking up for every line would cost both this script and HAProxy more than the line itself.
    select undef, undef, undef, 0.1 if length $lines < $BATCH_BYTES;
}
