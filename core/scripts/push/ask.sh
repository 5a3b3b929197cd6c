#!/bin/sh
# ask.pl by the name that operators know, and scripts of earlier versions, which may be running while these take their place.
exec perl "${0%.sh}.pl" "$@"
