#!/bin/sh
# rotate-app-logs.sh FOLDER…: rotates the large logs in these writable folders of the running release. app-logs.service
# runs it as the application's user. logrotate cannot search subfolders without following links to the shared storage.
set -eu

if [ "$1" = --file ]; then
    # The copies keep the extension, so that a web server's rule against *.log still hides them.
    base=${2%.log}
    for number in 3 2 1; do
        [ ! -e "$base.$number.log" ] || mv "$base.$number.log" "$base.$((number + 1)).log"
    done
    # The application keeps its file open, so renaming it would have no effect.
    cp -p "$2" "$base.1.log"
    : >"$2"
    exit
fi
cd /srv/app/current
# A name that ends in a digit is rotated already, or is the write-ahead log of a database such as LevelDB. find also fails
# if the application deletes a file during the search.
find "$@" -xdev -type f -name '*[!0-9].log' -size +20M -exec "$0" --file {} \; || :
