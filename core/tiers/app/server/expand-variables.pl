#!/usr/bin/perl
# expand-variables.pl PREVIOUS FILE…: reads environment files, of which later ones take precedence, and prints the entries
# that have references, with the values filled in. A reference is a ${NAME} whose dollar sign is not escaped.
#
# Secrets are pushed before the other files, so an entry may still refer to one that is gone. It then keeps its value from
# PREVIOUS, the last output.
use strict;
use warnings;

my ($previous_file, @files) = @ARGV;
my $ESCAPE_OR_REFERENCE = qr/(\\.)|\$\{(\w+)\}/s;

# Returns [NAME, VALUE] pairs, with each value escaped for double quotes; see renderEnvironmentVariables.
sub read_entries {
    my ($path) = @_;
    -e $path or return;
    open(my $file, "<", $path) or die "cannot read $path: $!\n";
    my $text = do { local $/; <$file> } // "";
    my @entries;
    while ($text =~ /^(\w+)=(?:"(.*?(?<!\\)(?:\\\\)*)"$|([^\n]*))/gms) {
        my ($name, $quoted, $bare) = ($1, $2, $3);
        push @entries, [$name, $quoted // $bare =~ s/(["\\`\$])/\\$1/gr];
    }
    return @entries;
}

sub list_references {
    my ($value) = @_;
    return $value =~ s/\\./ /gsr =~ /\$\{(\w+)\}/g;
}

my %previous = map {@$_} read_entries($previous_file);
my (%values, @templates);
for my $entry (map { read_entries($_) } @files) {
    my @references = list_references($entry->[1]);
    if (@references) { push @templates, [@$entry, @references] } else { $values{ $entry->[0] } = $entry->[1] }
}
for (@templates) {
    my ($name, $template, @references) = @$_;
    my $is_complete = !grep { !exists $values{$_} } @references;
    my $value = $is_complete ? $template =~ s{$ESCAPE_OR_REFERENCE}{$1 // $values{$2}}ger : $previous{$name} // "";
    print qq($name="$value"\n);
}
