#!/bin/sh
# Keeps root out of the folders that the application can write to. The application can replace any name there with a
# symlink between a check and its use, so root either skips such a folder, or lets the application's user do the work.
# Root only renames and deletes there, which follows no symlink. Sourced by other scripts.
set -eu

# A test for find(1) that matches what the application can write to. Expand it without quotes.
APP_WRITABLE='( -user www-data -o ! -type l ( -perm -o+w -o -group www-data -perm -g+w ) )'

# Linux lets a process trace another, or enter its folders through /proc, only if their primary groups match too.
APP_HELPER_GROUP=nogroup

# as_app_user COMMAND…: runs COMMAND with the application's access to files, but out of the application's reach.
as_app_user() { setpriv --reuid=www-data --regid=$APP_HELPER_GROUP --groups=www-data --no-new-privs "$@" 9>&-; }

# shellcheck disable=SC2086 # one word per argument
is_app_writable() { [ -n "$(find "$1/" -maxdepth 0 $APP_WRITABLE)" ]; }

# Makes www-data the owner of the working directory and its contents. Each folder is closed to the application before it
# is listed, and changes its owner after its contents, so the application cannot redirect any of the paths.
give_folder_to_app_user() {
    # shellcheck disable=SC2086 # one word per argument
    find . -user www-data -prune -o -print0 -type d $APP_WRITABLE -exec chmod go-w {} \; |
        tac -s '' | xargs -0 -r chown -h www-data:www-data
}
