# Makes time() and sleep() work with fractions of a second in the script that follows. Time::HiRes would do the same, but
# a minimal Debian has only perl-base, which lacks it.
use strict;
use warnings;
use Config;

# The number of gettimeofday(2). It is 78 on i386, 32-bit ARM, POWER and s390x.
my $GETTIMEOFDAY = $Config{archname} =~ /^x86_64/ ? 96 : $Config{archname} =~ /^(aarch|riscv|loongarch)64/ ? 169 : 78;

sub precise_time : prototype() {
    my $timeval = pack("l!2", 0, 0);
    syscall($GETTIMEOFDAY, $timeval, 0) == 0 or die "gettimeofday: $!";
    my ($seconds, $microseconds) = unpack("l!2", $timeval);
    return $seconds + $microseconds / 1e6;
}

BEGIN {
    *CORE::GLOBAL::time = \&precise_time;
    *CORE::GLOBAL::sleep = sub { select(undef, undef, undef, $_[0]) };
}
