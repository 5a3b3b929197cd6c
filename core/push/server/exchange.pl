#!/usr/bin/perl
# exchange.pl A B: two directories, in one step, for which no shell has a word (renameat2(2) with RENAME_EXCHANGE). 1 where that can't be.
use strict;

my ($AT_FDCWD, $RENAME_EXCHANGE) = (-100, 2);
my ($one, $other) = @ARGV;
chomp(my $architecture = `dpkg --print-architecture 2>/dev/null`);
my $call = { amd64 => 316, arm64 => 276, riscv64 => 276 }->{$architecture} or exit 1;
exit(syscall($call, $AT_FDCWD, $one, $AT_FDCWD, $other, $RENAME_EXCHANGE) == 0 ? 0 : 1);
