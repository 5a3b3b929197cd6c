#!/usr/bin/perl
# read-access-log.pl FOLDER [NAME=VALUE…]: prints the lines that write-access-log.pl has stored, oldest first.
#
#   since=TIME     only lines from this time on; see systemd.time(7)
#   status=REGEX   only lines whose whole second column matches
#   grep=REGEX     only lines that match
#   layout=FORMAT  grep applies to the columns in this sprintf format, as commands/logs/accessLogs.ts shows them
#   lines=COUNT    only the last lines that pass those filters
#   follow=1       then prints new lines until standard output closes
use strict;
use warnings;
use POSIX qw(strftime);

my $folder = shift;
my %option = map { split /=/, $_, 2 } @ARGV;
my $status = $option{status} // '[^\t]*';
my $start_of_line = qr/^(\d+)\t(?:$status)\t/;
utf8::decode($option{grep}) if defined $option{grep};
my $grep = eval { defined $option{grep} ? qr/$option{grep}/ : undef };
die 'invalid --grep: ', $@ =~ s/ at \S+ line .*//sr, "\n" if $@;
my $since_ms = defined $option{since} ? parse_time($option{since}) : 0;
chdir $folder or die "cannot open $folder: $!. Run: ha-cluster verify\n";

sub parse_time {
    local @ENV{qw(TZ LC_ALL)} = qw(UTC C);
    open my $output, '-|', 'systemd-analyze', 'timestamp', '--', @_ or die "cannot run systemd-analyze: $!\n";
    /UNIX seconds: @([\d.]+)/ and return int($1 * 1000 + 0.5) while <$output>;
    die "invalid --since. Use an age such as 10m, or a time such as 2026-05-01T14:00\n";
}

my ($cached_second, $cached_time) = (-1, '');

sub format_line {
    my ($line) = @_;
    return $line unless $option{layout};
    chomp $line;
    $line =~ s/\t(?:-1|<NOSRV>|<BADREQ>)(?=\t)/\t-/g;
    $line =~ s/\tSuccess$/\tInvalid request/;
    utf8::decode($line) if $line =~ s/(\\\\)|\\u00([89a-f][\da-f])/$1 || chr hex $2/gie;
    my ($ms, @columns) = split /\t/, $line;
    my $second = int($ms / 1000);
    ($cached_second, $cached_time) = ($second, strftime('%FT%T', gmtime $second)) if $second != $cached_second;
    no warnings; # a line may have been cut off
    return sprintf($option{layout}, sprintf('%s.%03dZ', $cached_time, $ms % 1000), @columns) =~ s/ -$//r;
}

sub list_starts {
    opendir my $entries, '.' or die "cannot read $folder: $!\n";
    my %starts = map { /^(\d+)\.log(?:\.gz)?$/ ? ($1, 1) : () } readdir $entries;
    return sort keys %starts;
}

# Returns a function that returns the file's matching lines that are new since its last call. The writer may compress
# or delete the file at any time.
sub open_file {
    my ($start) = @_;
    my ($file, $buffer) = (undef, '');
    open $file, '<', "$start.log" or open $file, '-|', "exec gzip -dc $start.log.gz 2>/dev/null";
    return sub {
        1 while sysread $file, $buffer, 1 << 20, length $buffer;
        my $complete = substr $buffer, 0, rindex($buffer, "\n") + 1, '';
        return grep { /$start_of_line/ && $1 >= $since_ms && (!$grep || format_line($_) =~ $grep) } split /^/, $complete;
    };
}

sub is_recent {
    my ($start) = @_;
    return ((stat "$start.log")[9] // (stat "$start.log.gz")[9] // 0) + 1 >= $since_ms / 1000;
}

my @starts = list_starts();
my $newest = pop(@starts) // 0;
my $read_newest = open_file($newest);
@starts = grep { is_recent($_) } @starts;
if (defined(my $count = $option{lines})) {
    my @lines = $read_newest->();
    unshift @lines, open_file(pop @starts)->() while @starts && @lines < $count;
    splice @lines, 0, @lines - $count if @lines > $count;
    print @lines;
} else {
    print open_file($_)->() for @starts;
    print $read_newest->();
}

$| = 1;
while ($option{follow}) {
    # A file is complete once its successor exists, so look for that first.
    my ($next) = grep { $_ > $newest } list_starts();
    print $read_newest->();
    if ($next) {
        ($newest, $read_newest) = ($next, open_file($next));
    } else {
        # A pipe becomes "readable" for its writer when the reader has closed it.
        vec(my $closed = '', fileno STDOUT, 1) = -p STDOUT || -S STDOUT ? 1 : 0;
        last if select $closed, undef, undef, 0.2;
    }
}
