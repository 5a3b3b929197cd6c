#!/bin/sh
# Reads the timeouts from a haproxy.cfg. Preflight sends this script over SSH, so it must not source other files.
set -eu

# longest_timeouts <haproxy.cfg: prints the longest timeouts of any section in whole seconds, such as "server 300" (for
# a response) and "tunnel 3600" (for an idle connection). The tunnel timeout defaults to the shorter of the client and
# server timeouts.
longest_timeouts() {
    awk '
        function seconds(text,    number) {
            number = text + 0
            sub(/^[0-9]+/, "", text)
            if (text == "d") return number * 86400
            if (text == "h") return number * 3600
            if (text == "m") return number * 60
            if (text == "s") return number
            return int(number / (text == "us" ? 1000000 : 1000))
        }
        function record_timeout(name, text) { if (seconds(text) > longest[name]) longest[name] = seconds(text) }
        $1 == "timeout" { record_timeout($2, $3) }
        $1 == "clitimeout" { record_timeout("client", $2) }
        $1 == "srvtimeout" { record_timeout("server", $2) }
        END {
            if (!longest["tunnel"]) longest["tunnel"] = longest["client"] < longest["server"] ? longest["client"] : longest["server"]
            print "server", longest["server"] + 0
            print "tunnel", longest["tunnel"] + 0
        }
    '
}
