#!/bin/sh
# Applications in Ruby, under puma. Sourced by roles.sh.
set -eu

rails_packages() { printf '%s\n' puma ruby-rails "$(app_driver ruby-mysql2 ruby-pg)" ruby-bundler; }

rails_settings() { echo /etc/app/puma.rb; }

rails_validate() { validate_by ruby ruby -c "$VIEW/etc/app/puma.rb"; }

rails_prepare() { :; }

rails_loads() {
    # shellcheck disable=SC2016 # ruby's own
    beside_app /bin/sh -c 'set -- ruby -rrack -e "Rack::Builder.parse_file(%q(config.ru))"
        [ ! -e Gemfile ] || set -- bundle exec "$@"
        RAILS_ENV=production RACK_ENV=production exec "$@"'
}
