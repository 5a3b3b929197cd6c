#!/usr/bin/perl
# Prints a line of Apache's configuration for each path in $RELEASE that leads into a shared or writable folder; see
# dataFolders.ts. Apache doesn't resolve symlinks such as Laravel's public/storage, so each needs its own line. They are
# resolved from a table, because any access to the shared storage blocks while it is down.
use strict;

my $release = $ENV{RELEASE};
open(my $list, "<", "/etc/app/data-folders") or die "cannot read /etc/app/data-folders: $!\n";
my @names = split(" ", join("", <$list>));
# A detected document root holds the site's own scripts.
@names = grep { !(/^(public|web)$/ && !-e "$release/index.php" && -e "$release/$_/index.php") } @names;
exit unless @names;
my @folders = map { ("$release/$_", "/srv/app_shared/$_") } @names;

my @skipped = map { ("-path", "$release/$_", "-prune", "-o") } @names;
open(my $find, "-|", "find", $release, @skipped, "-type", "l", "-printf", '%p\0%l\0') or die "cannot run find: $!\n";
my %links = ("/srv/app/current" => $release, split(/\0/, join("", <$find>)));

sub resolve {
    my ($real, $hops, @parts) = ("", 0, split(m{/}, shift));
    while (defined(my $part = shift @parts)) {
        my $target = $links{"$real/$part"};
        if ($part eq "..") {
            $real =~ s{/[^/]*$}{};
        } elsif (defined $target && $hops++ < 40) {
            $real = "" if $target =~ m{^/};
            unshift @parts, split(m{/}, $target);
        } elsif ($part ne "" && $part ne ".") {
            $real .= "/$part";
        }
    }
    return $real;
}

sub is_inside { return index("$_[0]/", "$_[1]/") == 0 }
sub is_data { my $path = shift; return grep { is_inside($path, $_) } @folders }

# Keep only the links through which a data folder can be reached. A package manager may have created thousands.
my %others = map { $_ => resolve($_) } keys %links;
my %targets;
for (my @goals = @folders; @goals; ) {
    @goals = grep { my $target = $others{$_}; is_data($target) || grep { is_inside($_, $target) } @goals } keys %others;
    $targets{$_} = delete $others{$_} for @goals;
}

# Apache reads ? as any one character.
sub mark { print "Use DataFolder ", $_[0] =~ s{[^\w/.@+-]}{?}gr, "\n" }

# visit PATH REAL VISITED…: links may form a loop, so a path that enters a folder for the third time counts as data.
sub visit {
    my ($path, $real, @visited) = @_;
    return mark($path) if is_data($real) || (grep { $_ eq $real } @visited) == 2;
    mark($path . substr($_, length $real)) for grep { is_inside($_, $real) } @folders;
    visit($path . substr($_, length $real), $targets{$_}, @visited, $real) for grep { is_inside($_, $real) } sort keys %targets;
}

visit($release, $release);
