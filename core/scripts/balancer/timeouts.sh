#!/bin/sh
# How long a haproxy.cfg lets connections wait. Sourced by adopt.sh; preflight brings it along over SSH, so it sources nothing.
set -eu

# longest_timeouts: of the file on standard input, each with the longest that any section has, in whole seconds: "server 300" for an
# answer, "tunnel 3600" for a connection on which nobody speaks. Without a timeout of its own the latter ends by that of either side.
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
        function note(name, text) { if (seconds(text) > longest[name]) longest[name] = seconds(text) }
        $1 == "timeout" { note($2, $3) }
        $1 == "clitimeout" { note("client", $2) }
        $1 == "srvtimeout" { note("server", $2) }
        END {
            if (!longest["tunnel"]) longest["tunnel"] = longest["client"] < longest["server"] ? longest["client"] : longest["server"]
            print "server", longest["server"] + 0
            print "tunnel", longest["tunnel"] + 0
        }
    '
}
