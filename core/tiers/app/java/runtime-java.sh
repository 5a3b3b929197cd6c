#!/bin/sh
# Runtime hooks for Java applications on Tomcat. Sourced by role-app-server.sh, which describes the hooks.
set -eu

java_packages() { printf '%s\n' tomcat10 "$(app_database_driver libmariadb-java libpostgresql-jdbc-java)"; }

java_config_files() { echo /etc/app/tomcat.xml /etc/app/rewrite.config; }

# Checks the XML syntax, because Tomcat falls back to its defaults if it cannot parse the file.
java_validate_config() { validate_with_command python3 python3 -c 'import sys, xml.dom.minidom; xml.dom.minidom.parse(sys.argv[1])' "$VIEW/etc/app/tomcat.xml"; }

java_prepare_startup() { app_disable_default_service tomcat10; }

# Checks only the file layout, because Java cannot load a release without starting it. Rejects a folder that just wraps
# a jar or WAR file: Tomcat would serve that file as a download, and still pass the default health check.
java_check_release() {
    local jar
    jar=$(app_entry_point jar)
    if [ -n "$jar" ]; then
        [ ! -f "$CURRENT_LINK/$jar" ] || return 0
        echo "The release has no $jar. Correct appServers.<name>.jar."
        return 1
    fi
    [ -z "$(find "$CURRENT_LINK/" -maxdepth 1 -name WEB-INF -o -name 'index.*')" ] || return 0
    [ -n "$(find "$CURRENT_LINK/" -maxdepth 1 -name '*.[jw]ar')" ] || return 0
    echo "The release has a jar or WAR file, but no WEB-INF folder. Set appServers.<name>.release to that file."
    return 1
}

# Tomcat keeps running and returns 404 if the application fails to start. Long stack traces push the cause out of the
# last log lines, so this prints the first five distinct exceptions.
java_startup_errors() {
    journalctl -q -o cat "_SYSTEMD_INVOCATION_ID=$(unit_property app InvocationID)" |
        awk '/^[ \t]*(Caused by: )?[a-z][A-Za-z0-9.]*(Exception|Error)[:;]/ && !seen[$0]++ && count++ < 5 { print "    " $0 }'
}
