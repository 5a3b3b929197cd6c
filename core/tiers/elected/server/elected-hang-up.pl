#!/usr/bin/perl
# Ends the connections on PORT with one of OTHERS whose machine has answered no ping for PATIENCE seconds. Variables are its unit's; see elected.ts.
#
# Once for each silence, and never with one that has not answered before: where pings alone are dropped, the daemons connect anew and go on.
use strict;
require($0 =~ s|[^/]*$|elected-pings.pl|r);

our $ROUND;
my %missed; # rounds, by peer that has answered

while (is_current()) {
    my ($answers) = round(split(/,/, $ENV{OTHERS}));
    $missed{$_}++ for keys %missed;
    $missed{$_} = 0 for keys %$answers;
    for my $peer (grep { $missed{$_} * $ROUND >= $ENV{PATIENCE} } keys %missed) {
        delete $missed{$peer};
        # It lists those that it has ended, which are none where the kernel lacks CONFIG_INET_DIAG_DESTROY; Debian's has it.
        my @ended = `ss --kill -Htn 'dst $peer and ( sport = $ENV{PORT} or dport = $ENV{PORT} )' 2>/dev/null`;
        print "<4>$peer stopped answering pings: closed " . @ended . " connections to it\n";
    }
}
