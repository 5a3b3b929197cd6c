#!/usr/bin/perl
# select-installer-secrets.pl SECRETS DEPENDENCY_FILE: prints the entries of the environment file SECRETS that a package
# manager needs: its own variables, and those that its settings in the working directory refer to.
use strict;
use warnings;

my ($secrets, $dependency_file) = @ARGV;
my $OWN_VARIABLE = qr/^((BUNDLE|COMPOSER|COREPACK|NPM|PIP|PNPM|UV|YARN)_|GIT_(CONFIG|SSH)|NODE_AUTH_TOKEN$|NODEJS_ORG_MIRROR$|(ALL|HTTPS?|NO)_PROXY$)/i;

sub read_file {
    my ($path) = @_;
    -f $path or return "";
    open(my $file, "<", $path) or return "";
    local $/;
    return <$file> // "";
}

my @settings = (
    qw(.npmrc .yarnrc .yarnrc.yml pnpm-workspace.yaml Gemfile),
    $dependency_file =~ /\.txt$/ ? ($dependency_file, glob("requirements*.txt requirements/*.txt")) : (),
);
my %is_referenced = map { $_ => 1 } map { read_file($_) =~ s/^\s*#.*//gmr =~ /(?:\$\{|\bENV(?:\[|\.fetch\(?)\s*["'])(\w+)/g } @settings;

# A value can span lines; see renderEnvironmentVariables.
my $text = read_file($secrets);
while ($text =~ /\G((\w+)=".*?(?<!\\)(?:\\\\)*"\n)/gs) {
    my ($entry, $name) = ($1, $2);
    print $entry if $is_referenced{$name} || $name =~ $OWN_VARIABLE;
}
