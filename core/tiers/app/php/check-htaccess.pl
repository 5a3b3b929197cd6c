#!/usr/bin/perl
# check-htaccess.pl APACHE_CONFIG: warns about the lines of .htaccess files that Apache cannot apply with that
# configuration. Reads the files' paths, each ended by a NUL, from standard input.
use strict;

my $MAX_WARNINGS = 20;
# The load balancer handles TLS. The others are older or rival modules whose sections accompany one that works.
my $IRRELEVANT_MODULE = qr/^(ssl|access|gzip|litespeed|lsapi)$/;

my @paths = split(/\0/, join("", <STDIN>)) or exit;
my %is_loaded = map { $_ => 1 } `apache2 -M -f $ARGV[0] 2>/dev/null` =~ /^ (\w+)_module/gm or exit;
my %is_known = map { lc $_ => 1 } `apache2 -L -f $ARGV[0] 2>/dev/null` =~ /^(<?\w+)>? \(/gm;

sub list_problems {
    my ($text, @skipped_by, %seen, @problems) = @_;
    $text =~ s/\\\r?\n//g;
    while ($text =~ m{^[ \t]*(</?\w+|\w+)[ \t]*(.*)}gm) {
        my ($directive, $arguments) = ($1, $2);
        my ($module) = grep { $_ } @skipped_by;
        if (lc $directive eq "<ifmodule") {
            my ($not, $name) = $arguments =~ /^"?(!?)(?:mod_)?(\w*?)(?:_module|\.c|\.cpp)?"?\s*>/;
            push @skipped_by, $not ? $is_loaded{$name} && "!" : !$is_loaded{$name} && lc $name;
        } elsif (lc $directive eq "</ifmodule") {
            pop @skipped_by;
        } elsif ($directive =~ m{^</} || $module eq "!" || $module =~ $IRRELEVANT_MODULE) {
            next;
        } elsif ($directive =~ /^php_(admin_)?(value|flag)$/i) {
            my ($setting) = $arguments =~ /([\w.]+)/;
            push @problems, "Apache answers 500, because it has no directive $directive" unless $module;
            push @problems, "php_value and php_flag have no effect; move them to phpSettings or .user.ini" if $setting ne "engine";
        } elsif ($module) {
            push @problems, "<IfModule> is skipped, because Apache has no mod_$module" if $arguments !~ /php/i;
        } elsif (%is_known && !$is_known{ lc $directive }) {
            push @problems, "Apache answers 500, because it has no directive $directive";
        } elsif (lc $directive eq "options" && $arguments =~ /(?<![-\w])ExecCGI/i) {
            push @problems, "ExecCGI has no effect, because Apache runs no CGI scripts";
        } elsif (lc $directive eq "rewriterule" && $arguments =~ /\shttps?:.*\[(.*,)?P(roxy)?[],]/i) {
            push @problems, "a RewriteRule with [P] fails, because Apache has no mod_proxy_http; route that path with a service";
        }
    }
    return grep { !$seen{$_}++ } @problems;
}

my @warnings;
for my $path (sort @paths) {
    open(my $file, "<", $path) or next;
    my $name = substr($path, length($ENV{RELEASE}) + 1) =~ s/[^ -~]/?/gr;
    push @warnings, map { "$name: $_" } list_problems(join("", <$file>));
}
splice(@warnings, $MAX_WARNINGS, @warnings, "more .htaccess lines have such problems") if @warnings > $MAX_WARNINGS;
print "warning: $_.\n" for @warnings;
