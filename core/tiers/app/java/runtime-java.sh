#!/bin/sh
# Applications in Java, under Tomcat. Sourced by roles.sh.
set -eu

java_packages() { printf '%s\n' tomcat10 "$(app_driver libmariadb-java libpostgresql-jdbc-java)"; }

java_settings() { echo /etc/app/tomcat.xml; }

# Tomcat goes on with the default of what it can't read.
java_validate() { validate_by python3 python3 -c 'import sys, xml.dom.minidom; xml.dom.minidom.parse(sys.argv[1])' "$VIEW/etc/app/tomcat.xml"; }

java_prepare() { app_rest_service tomcat10; }

# Nothing but Tomcat itself can tell.
java_loads() { :; }

# Tomcat goes on without an application that does not start, and answers 404: why stands before pages of frames.
java_causes() {
    journalctl -q -o cat "_SYSTEMD_INVOCATION_ID=$(unit_property app InvocationID)" |
        awk '/^[ \t]*(Caused by: )?[a-z][A-Za-z0-9.]*(Exception|Error)[:;]/ && !seen[$0]++ && count++ < 5 { print "    " $0 }'
}
