#!/bin/sh
# Runtime hooks for Ruby applications on Puma. Sourced by role-app-server.sh, which describes the hooks.
set -eu

rails_packages() { printf '%s\n' puma ruby-rails "$(app_database_driver ruby-mysql2 ruby-pg)" ruby-bundler; }

rails_config_files() { echo /etc/app/puma.rb; }

rails_validate_config() { validate_with_command ruby ruby -c "$VIEW/etc/app/puma.rb"; }

rails_prepare_startup() { :; }

# Requires Rack in the script, because `ruby -rrack` would load Debian's version before Bundler selects the Gemfile's.
rails_check_release() {
    # shellcheck disable=SC2016 # the inner shell expands "$@"
    app_run_in_release_dir /bin/sh -c 'set -- ruby -e "require %q(rack); Rack::Builder.parse_file(%q(config.ru))"
        [ ! -e Gemfile ] || set -- bundle exec "$@"
        exec "$@"'
}
