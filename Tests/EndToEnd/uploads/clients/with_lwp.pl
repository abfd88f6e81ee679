use strict;
use warnings;
use HTTP::Request;
use LWP::UserAgent;

my $url = shift;
my $agent = LWP::UserAgent->new(keep_alive => 1);

sub report { print $_[0]->content, "\n", $_[0]->code, "\n" }

sub put_file {
    my ($target, $name) = @_;
    open my $file, '<:raw', $name or die "$name: $!";
    my $pieces = sub { read $file, my $piece, 65536; $piece };
    report($agent->request(HTTP::Request->new(PUT => $url . $target, [], $pieces)));
}

report($agent->post("$url/", Content_Type => 'form-data', Content => [map { (file => [$_]) } glob 'source/*']));
put_file('/large.bin', 'large.bin');
put_file('/?format=tar', 'broken.tar');
