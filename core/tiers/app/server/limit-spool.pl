#!/usr/bin/perl
# limit-spool.pl FOLDER HAPROXY_SOCKET: keeps spooled uploads from filling the disk, for which nginx has no setting.
# New uploads are refused while FOLDER takes a quarter of the space available to it. At half, open ones are aborted.
use strict;
use IO::Socket::UNIX;

my ($folder, $socket_path) = @ARGV;
my $SERVER = "uploads/nginx";

sub send_command {
    my $socket = IO::Socket::UNIX->new(Peer => $socket_path) or die "cannot connect to $socket_path: $!\n";
    print $socket "$_[0]\n";
    1 while <$socket>;
}

sub measure_used_fraction {
    opendir(my $entries, $folder) or die "cannot read $folder: $!\n";
    my $used = 0;
    $used += -s "$folder/$_" for grep { !/^\./ } readdir($entries);
    return 0 unless $used;
    my ($blocks, $block_size) = split(" ", `stat --file-system -c '%a %S' $folder`) or return 0;
    return $used / ($used + $blocks * $block_size);
}

my $state = "ready";
while (1) {
    select(undef, undef, undef, 0.5);
    my $fraction = measure_used_fraction();
    my $wanted = $fraction < 0.25 ? "ready" : "drain";
    if ($wanted ne $state) {
        $state = $wanted;
        warn "Uploads in progress have filled $folder, so new ones get a 503. Free some disk space.\n" if $state eq "drain";
        send_command("set server $SERVER state $state");
    }
    send_command("shutdown sessions server $SERVER") if $fraction >= 0.5;
}
