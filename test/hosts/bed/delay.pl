# Passes Ethernet frames between two tap devices, and holds each one for a while. Some kernels have no netem.
# It creates the devices, which disappear when it ends.
# Usage: delay.pl DEVICE DEVICE MILLISECONDS
use strict;
use warnings;
use List::Util qw(max);
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);
use constant { TUNSETIFF => 0x400454ca, IFF_TAP => 0x0002, IFF_NO_PI => 0x1000 };

sub open_tap {
  my ($name) = @_;
  open(my $tap, '+<:raw', '/dev/net/tun') or die "cannot open /dev/net/tun: $!\n";
  my $request = pack('Z16 S x22', $name, IFF_TAP | IFF_NO_PI);
  ioctl($tap, TUNSETIFF, $request) or die "cannot create $name: $!\n";
  return $tap;
}

sub now { return clock_gettime(CLOCK_MONOTONIC) }

my @taps = map { open_tap($_) } @ARGV[0, 1];
my $delay_seconds = $ARGV[2] / 1000;
my $both = '';
vec($both, fileno($_), 1) = 1 for @taps;

# The caller continues as soon as the devices exist.
my $child = fork() // die "cannot fork: $!\n";
exit 0 if $child;
open(STDOUT, '>', '/dev/null');
open(STDERR, '>', '/dev/null');

my @held;
while (1) {
  my $readable = $both;
  next if select($readable, undef, undef, @held ? max(0, $held[0]{due} - now()) : undef) < 0;
  for my $side (grep { vec($readable, fileno($taps[$_]), 1) } 0, 1) {
    # The read fails once the device has been deleted.
    sysread($taps[$side], my $frame, 65536) or exit 0;
    push @held, { due => now() + $delay_seconds, tap => $taps[1 - $side], frame => $frame };
  }
  while (@held && $held[0]{due} <= now()) {
    my $next = shift @held;
    syswrite($next->{tap}, $next->{frame});
  }
}
